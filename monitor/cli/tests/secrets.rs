//! Gives a real monitor marked secrets and names, and searches all its outputs for them.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;

use mon_types::keyring::Keyring;
use serde_json::{Value, json};
use support::http::Endpoint;
use support::{Dev, Monitor};
use ureq::http::Method;

const TIMEOUT: Duration = Duration::from_secs(60);
const TOKEN: &str = "MARKtoken-0123456789";

/// Starts an STS that issues credentials, and an S3 that rejects them. Returns the URL, and the request lines.
fn start_s3() -> (String, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (url, (sender, requests)) = (format!("http://{}", listener.local_addr().unwrap()), mpsc::channel());
    std::thread::spawn(move || {
        for stream in listener.incoming().map(Result::unwrap) {
            let mut reader = BufReader::new(&stream);
            let head: Vec<_> =
                reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            reader.read_exact(&mut vec![0; length.unwrap_or(0)]).unwrap();
            let status = if head[0].starts_with("POST /sts") { 200 } else { 403 };
            let body = "<R><AccessKeyId>id</AccessKeyId><SecretAccessKey>MARKsecret</SecretAccessKey>\
                        <SessionToken>MARKsession</SessionToken></R>";
            let _ = sender.send(head[0].clone());
            let length = body.len();
            write!(
                &stream,
                "HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
            )
            .unwrap();
        }
    });
    (url, requests)
}

/// Runs `mon`, and returns both of its outputs.
fn mon(dev: &Dev, line: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    let output =
        command.current_dir(dev.path("")).env("MON_RUN_DIR", "run").args(line.split(' ')).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn admin_socket(dev: &Dev, prefix: &str) -> String {
    let (mut socket, mut length) = (UnixStream::connect(dev.path("run/mon.a.asok")).unwrap(), [0; 4]);
    write!(socket, "{}\0", json!({"prefix": prefix})).unwrap();
    socket.read_exact(&mut length).unwrap();
    std::io::read_to_string(socket.take(u32::from_be_bytes(length).into())).unwrap()
}

#[test]
fn no_output_has_a_secret_at_the_highest_log_level() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    let (url, requests) = start_s3();
    let s3 = format!(
        "endpoint_url = {url}\nsts_endpoint_url = {url}/sts\nrole_arn = r\nweb_identity_token_file = identity"
    );
    for (file, text) in [("s3", s3.as_str()), ("identity", "MARKidentity"), ("token", TOKEN)] {
        fs::write(dev.path(file), text).unwrap();
    }
    let line = "run --name a --ceph-conf ceph.conf --http-token-file token --backup-path s3://bucket/mon \
                --backup-s3-config-file s3 --log-level trace,ureq=trace,ureq_proto=trace";
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    command
        .current_dir(dev.path(""))
        .env("no_proxy", "*")
        .stderr(fs::File::create(dev.path("log/stderr")).unwrap());
    let _monitor = Monitor(command.args(line.split_whitespace()).spawn().unwrap());
    let ctl = |line: &str| mon(&dev, &format!("{line} --token-file token"));
    moncluster_wait::until("the quorum", TIMEOUT, || Ok(ctl("status").contains(", serving").then_some(())))
        .unwrap();

    let run = |command: Value| dev.commands(&[command.to_string()]).concat();
    let key = run(json!({"prefix": "auth get-or-create-key", "entity": "client.x"})).trim().to_owned();
    let admin_key = run(json!({"prefix": "auth get-key", "entity": "client.admin"}));
    run(json!({"prefix": "config-key set", "key": "dm-crypt/a", "val": "MARKluks"}));
    run(
        json!({"prefix": "config set", "who": "client", "name": "rgw_keystone_admin_password", "value": "MARKoption"}),
    );
    assert_eq!(ctl("kv get dm-crypt/a"), "MARKluks");

    let mut outputs = vec![format!("[client.x]\nkey {key}\n").parse::<Keyring>().unwrap_err().to_string()];
    outputs.extend(["kv put dm-crypt/b MARKhttp", "backup", "status", "doctor", "kv list"].map(ctl));
    assert!(requests.try_iter().any(|line| line.contains("MARKsession")), "{outputs:?}");
    let endpoint = Endpoint::at(dev.port + 100);
    for path in ["/metrics", "/readyz?verbose", "/v1/overview", "/v1/log", "/v1/backups"] {
        for token in [TOKEN, "MARKwrong"] {
            outputs.push(
                endpoint
                    .request(Method::GET, path, &[("authorization", &format!("Bearer {token}"))], "")
                    .text,
            );
        }
    }
    outputs.push(run(json!({"prefix": "log last", "num": 1000, "level": "debug", "channel": "*"})));
    outputs.extend(["report", "health", "mon metadata"].map(|prefix| run(json!({"prefix": prefix}))));
    outputs.extend(
        ["dump_historic_ops", "sessions", "config show", "log flush"]
            .map(|prefix| admin_socket(&dev, prefix)),
    );
    let is_written =
        || Ok(fs::read_to_string(dev.path("log/mon.a.log"))?.contains("mon metadata").then_some(()));
    moncluster_wait::until("the trace of the last command", TIMEOUT, is_written).unwrap();
    outputs.extend(
        fs::read_dir(dev.path("log")).unwrap().map(|file| fs::read_to_string(file.unwrap().path()).unwrap()),
    );
    // The HTTP client would dump its traffic as hex.
    for marker in ["MARK", "X-Amz-Signature", " ureq", &key[16..36], &admin_key[16..36]] {
        assert_eq!(outputs.iter().flat_map(|output| output.lines()).find(|line| line.contains(marker)), None);
    }
}

#[test]
fn names_reach_the_terminal_escaped_and_values_unchanged() {
    let (dev, name) = (Dev::up("1", &[]), "x\u{1b}[31m\u{9b}");
    dev.commands(&[
        json!({"prefix": "mon learner add", "name": name, "addr": format!("127.0.0.1:{}", dev.port + 1)})
            .to_string(),
        json!({"prefix": "config-key set", "key": name, "val": "1"}).to_string(),
        json!({"prefix": "config-key set", "key": "k", "val": name}).to_string(),
    ]);
    for line in ["kv list", "kv list -o json", "status", "quorum", "doctor", "member list"] {
        let output = mon(&dev, line);
        assert!(output.contains(r"x\u001b[31m\u009b") && !output.contains('\u{1b}'), "{output:?}");
    }
    assert_eq!(mon(&dev, "kv get k"), name);
}
