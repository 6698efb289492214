//! Headless Chromium, driven through the DevTools protocol over a pipe.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{ChildStdout, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::program::Program;

/// A browser with one tab.
pub(crate) struct Browser {
    process: Program,
    replies: BufReader<ChildStdout>,
    session: Value,
    id: u64,
    /// The page's exceptions and content security policy violations.
    pub(crate) errors: Vec<String>,
}

/// The browser contacts nothing but the page under test.
const FLAGS: [&str; 10] = [
    "--headless",
    "--remote-debugging-pipe",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-quic",
    "--no-first-run",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--hide-scrollbars",
];

impl Browser {
    pub(crate) fn start(profile: &Path) -> Result<Self> {
        Program::command("chromium", "Debian's package chromium")?;
        let mut command = Program::command("sh", "a shell")?;
        // Chromium reads commands from descriptor 3 and writes replies to 4.
        command.args(["-c", r#"exec chromium "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1"#, "sh"]).args(FLAGS);
        command.args(rustix::process::geteuid().is_root().then_some("--no-sandbox"));
        command.arg(format!("--user-data-dir={}", profile.display())).arg("about:blank");
        let mut process = Program(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?);
        let replies = BufReader::new(process.0.stdout.take().context("no output")?);
        let mut browser = Self { process, replies, session: Value::Null, id: 0, errors: Vec::new() };
        let target = browser.call("Target.createTarget", json!({"url": "about:blank"}))?["targetId"].take();
        let attach = json!({"targetId": target, "flatten": true});
        browser.session = browser.call("Target.attachToTarget", attach)?["sessionId"].take();
        browser.call("Runtime.enable", json!({}))?;
        browser.call("Log.enable", json!({}))?;
        Ok(browser)
    }

    pub(crate) fn call(&mut self, method: &str, params: Value) -> Result<Value> {
        self.id += 1;
        let mut request = json!({"id": self.id, "method": method, "params": params});
        if !self.session.is_null() {
            request["sessionId"] = self.session.clone();
        }
        self.process.0.stdin.as_mut().context("no input")?.write_all(format!("{request}\0").as_bytes())?;
        loop {
            let mut bytes = Vec::new();
            self.replies.read_until(0, &mut bytes)?;
            bytes.pop().with_context(|| format!("chromium exited during {method}"))?;
            let mut message: Value = serde_json::from_slice(&bytes)?;
            if message["id"] == self.id {
                ensure!(message["error"].is_null(), "{method}: {}", message["error"]);
                return Ok(message["result"].take());
            }
            if message["method"] == "Runtime.exceptionThrown"
                || message["params"]["entry"]["source"] == "security"
            {
                self.errors.push(message["params"].to_string());
            }
        }
    }

    pub(crate) fn evaluate(&mut self, expression: &str) -> Result<Value> {
        let params = json!({"expression": expression, "returnByValue": true});
        Ok(self.call("Runtime.evaluate", params)?["result"]["value"].take())
    }

    /// Returns the text of an element, or an empty string while it is missing or hidden.
    pub(crate) fn text(&mut self, id: &str) -> Result<String> {
        let script =
            format!("[document.getElementById('{id}')].find((it) => it?.checkVisibility())?.innerText");
        Ok(self.evaluate(&script)?.as_str().unwrap_or_default().into())
    }
}
