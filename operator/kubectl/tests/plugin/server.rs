//! A mock API server that records its requests.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub(crate) method: String,
    pub(crate) path: String,
    pub(crate) body: Value,
}

pub(crate) struct Server {
    kubeconfig: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Server {
    /// Starts the server. `None` leaves a request unanswered, and a response's field `code` is its HTTP status.
    pub(crate) fn start(answer: impl Fn(&Request) -> Option<Value> + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&requests);
        let answer = Arc::new(move |request: &Request| {
            log.lock().unwrap().push(request.clone());
            answer(request)
        });
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let answer = Arc::clone(&answer);
                std::thread::spawn(move || serve(&stream, &*answer));
            }
        });
        let config = json!({
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "namespace": "ceph"}}],
            "clusters": [{"name": "test", "cluster": {"server": format!("http://{address}")}}],
        });
        let kubeconfig = format!("{}/kubeconfig-{}", env!("CARGO_TARGET_TMPDIR"), address.port());
        std::fs::write(&kubeconfig, config.to_string()).unwrap();
        Self { kubeconfig, requests }
    }

    /// Builds a command of the plugin, with the mock kubectl of `testdata`.
    pub(crate) fn plugin(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kubectl-moncluster"));
        command.env_clear().env("KUBECONFIG", &self.kubeconfig).args(arguments.split(' '));
        command.env("PATH", concat!(env!("CARGO_MANIFEST_DIR"), "/testdata:/usr/bin:/bin"));
        command
    }

    /// Runs the plugin, checks its exit code and a part of its stdout or stderr, and returns both.
    #[track_caller]
    pub(crate) fn check(&self, arguments: &str, code: i32, part: &str) -> String {
        let output = self.plugin(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(code) && text.contains(part), "{}:\n{text}", output.status);
        text
    }

    pub(crate) fn requests(&self, method: &str) -> Vec<Request> {
        self.requests.lock().unwrap().iter().filter(|request| request.method == method).cloned().collect()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        std::fs::remove_file(&self.kubeconfig).unwrap();
    }
}

fn serve(mut stream: &TcpStream, answer: &impl Fn(&Request) -> Option<Value>) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let head: Vec<_> =
        reader.by_ref().lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let body = serde_json::from_reader(reader.by_ref().take(length.unwrap_or(0))).unwrap_or_default();
    let mut words = head.first()?.split(' ').map(String::from);
    if let Some(body) = answer(&Request { method: words.next()?, path: words.next()?, body }) {
        let (code, body) = (
            body["code"].as_u64().unwrap_or(200),
            body.as_str().map_or_else(|| body.to_string(), String::from),
        );
        let head = format!("HTTP/1.1 {code} -\r\nconnection: close\r\ncontent-length: {}", body.len());
        write!(stream, "{head}\r\n\r\n{body}").ok()?;
    }
    // Waits until the client closes the connection.
    reader.read_to_end(&mut Vec::new()).ok().map(drop)
}
