//! A client for the operator's probe endpoints, for images without other tools. `helm test` uses it.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// Timeout for the operator to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// Polls `http://HOST:PORT/PATH` until it returns 200.
///
/// # Errors
/// Fails with the last response if that takes more than 30 s.
pub async fn check(url: &str) -> anyhow::Result<()> {
    let place = url.strip_prefix("http://").and_then(|rest| rest.split_once('/'));
    let (host, path) = place.with_context(|| format!("'{url}' is not of the form http://HOST:PORT/PATH"))?;
    let mut last = None;
    let result = timeout(READY_TIMEOUT, async {
        while let Err(error) = http_get(host, path).await {
            last = Some(error);
            sleep(Duration::from_millis(500)).await;
        }
    });
    if result.await.is_err() {
        bail!("{url}: {:#}", last.unwrap_or_else(|| anyhow::anyhow!("no answer")));
    }
    println!("{url}: ok");
    Ok(())
}

async fn http_get(host: &str, path: &str) -> anyhow::Result<()> {
    let mut stream = TcpStream::connect(host).await?;
    stream.write_all(format!("GET /{path} HTTP/1.0\r\nHost: {host}\r\n\r\n").as_bytes()).await?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await?;
    let answer = String::from_utf8_lossy(&answer);
    let head = answer.lines().next().unwrap_or_default();
    ensure!(head.split(' ').nth(1) == Some("200"), "unexpected response '{head}'");
    Ok(())
}
