//! Tests of the connection limit over real sockets.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::http::http_test::state;
use crate::http::{HttpConfig, Listening, serve};
use crate::testing::plain_http_config;
use crate::testing::{ScriptedCore, log_line};

/// Timeout for expected events, long enough for the slowest machine.
const TIMEOUT: Duration = Duration::from_secs(60);

async fn listening(connections_max: usize, timeout: Duration) -> Listening {
    let core = ScriptedCore::new().on("mon_status", 0, "", "{}").handle();
    serve(&HttpConfig { connections_max, timeout, ..plain_http_config() }, state(core)).await.unwrap()
}

async fn connect(to: SocketAddr) -> TcpStream {
    tokio::time::timeout(TIMEOUT, TcpStream::connect(to)).await.expect("a connection").unwrap()
}

/// Reads until the server closes the connection.
async fn read_to_close(stream: &mut TcpStream) -> String {
    let mut text = Vec::new();
    // An evicted connection may end with or without an error.
    let _ = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut text)).await.expect("an end");
    String::from_utf8_lossy(&text).into_owned()
}

async fn http_get(to: SocketAddr, path: &str) -> String {
    let mut stream = connect(to).await;
    let head = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    stream.write_all(head.as_bytes()).await.unwrap();
    read_to_close(&mut stream).await
}

#[tokio::test(flavor = "multi_thread")]
async fn among_thousands_of_half_open_connections_a_probe_is_answered() {
    const HELD: u64 = 2000;
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    let raised = rustix::process::Rlimit { current: limit.maximum, maximum: limit.maximum };
    rustix::process::setrlimit(rustix::process::Resource::Nofile, raised).unwrap();
    assert!(limit.maximum.is_none_or(|most| most > HELD + 700), "this needs more open files: {limit:?}");
    // No connection times out, so only the limit can make room.
    let endpoint = listening(256, Duration::from_secs(3600)).await;
    let mut held = Vec::new();
    for number in 0..HELD {
        let mut stream = connect(endpoint.address).await;
        if number % 2 == 0 {
            // The connection may have been evicted already.
            let _ = stream.write_all(b"GET /livez HTTP/1.1\r\nHost: loc").await;
        }
        held.push(stream);
        if number % 500 == 499 {
            let answer = http_get(endpoint.address, "/livez").await;
            assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        }
    }
    // The oldest connections were evicted.
    assert_eq!(read_to_close(&mut held[0]).await, "");
    endpoint.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_clients_time_out() {
    let endpoint = listening(256, Duration::from_millis(300)).await;
    let mut silent = connect(endpoint.address).await;
    assert_eq!(read_to_close(&mut silent).await, "");
    let mut half = connect(endpoint.address).await;
    half.write_all(b"GET /livez HTTP/1.1\r\nHost:").await.unwrap();
    let answer = read_to_close(&mut half).await;
    assert!(!answer.contains("200"), "{answer}");
    // Send the headers, but not the whole body.
    let mut bodiless = connect(endpoint.address).await;
    let head = "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\nabc";
    bodiless.write_all(head.as_bytes()).await.unwrap();
    let answer = read_to_close(&mut bodiless).await;
    assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 4"), "{answer}");
    // After a response, the connection is kept open until the timeout.
    let mut kept = connect(endpoint.address).await;
    kept.write_all(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    let answer = read_to_close(&mut kept).await;
    assert!(answer.starts_with("HTTP/1.1 200") && answer.ends_with("ok"), "{answer}");
    endpoint.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_leave_room_for_probes_and_outlive_the_timeout() {
    let endpoint = listening(8, Duration::from_millis(300)).await;
    let mut streams = Vec::new();
    for _ in 0..6 {
        let mut stream = connect(endpoint.address).await;
        stream.write_all(b"GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
        let mut start = [0; 12];
        tokio::time::timeout(TIMEOUT, stream.read_exact(&mut start)).await.unwrap().unwrap();
        assert_eq!(&start, b"HTTP/1.1 200");
        streams.push(stream);
    }
    let answer = http_get(endpoint.address, "/v1/events").await;
    assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
    // Let twelve other connections time out in sequence. The streams stay open.
    for _ in 0..12 {
        let mut silent = connect(endpoint.address).await;
        assert_eq!(read_to_close(&mut silent).await, "");
    }
    let answer = http_get(endpoint.address, "/livez").await;
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    for stream in &mut streams {
        let mut buffer = [0; 4096];
        // Drain the stream. It must then block rather than reach EOF.
        loop {
            match stream.try_read(&mut buffer) {
                Ok(0) => panic!("a stream ended"),
                Ok(_) => {}
                Err(error) => break assert_eq!(error.kind(), std::io::ErrorKind::WouldBlock),
            }
        }
    }
    drop(streams.pop());
    // The slot is freed once the server notices the close.
    let freed =
        async { while !http_get(endpoint.address, "/v1/status").await.starts_with("HTTP/1.1 200") {} };
    tokio::time::timeout(TIMEOUT, freed).await.expect("room again");
    endpoint.stop();
}

/// One HTTP/2 connection could hold hundreds of unread streams.
#[tokio::test(flavor = "multi_thread")]
async fn only_http_1_is_supported() {
    let endpoint = listening(256, Duration::from_secs(10)).await;
    let mut stream = connect(endpoint.address).await;
    let settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.unwrap();
    stream.write_all(&settings).await.unwrap();
    let answer = read_to_close(&mut stream).await;
    assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 4"), "{answer:?}");
    endpoint.stop();
}

/// The kernel buffers part of a response for a client that does not read. After that the timeout expires.
#[tokio::test(flavor = "multi_thread")]
async fn unread_stream_times_out_and_frees_its_slot() {
    let (core, feed) = ScriptedCore::new().on("mon_status", 0, "", "{}").with_log();
    let config =
        HttpConfig { connections_max: 4, timeout: Duration::from_millis(300), ..plain_http_config() };
    let endpoint = serve(&config, state(core)).await.unwrap();
    let mut unread = Vec::new();
    for _ in 0..3 {
        let mut stream = connect(endpoint.address).await;
        stream.write_all(b"GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
        let mut start = [0; 12];
        tokio::time::timeout(TIMEOUT, stream.read_exact(&mut start)).await.unwrap().unwrap();
        unread.push(stream);
    }
    let answer = http_get(endpoint.address, "/v1/status").await;
    assert!(answer.starts_with("HTTP/1.1 503"), "all slots are taken: {answer}");
    let lines = vec![log_line("x".repeat(60_000)); 50].into();
    let freed = async {
        while !http_get(endpoint.address, "/v1/status").await.starts_with("HTTP/1.1 200") {
            feed.push_lines(&lines);
        }
    };
    tokio::time::timeout(TIMEOUT, freed).await.expect("unread streams are closed");
    endpoint.stop();
}
