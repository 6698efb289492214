//! The admin socket, Ceph's `AdminSocket`: the server side of `ceph daemon PATH COMMAND`.
//!
//! ```text
//! client: JSON {"prefix": ..., arguments ...} or bare words, ended by NUL or newline
//! daemon: be32 length | output, then closes
//! ```
//! Any process that can open the socket has full access, so the file mode is the only protection.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_core::effect::CommandReply;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::Semaphore;

use crate::engine::handle::CoreHandle;

/// An open admin socket. Dropping this removes the file.
#[derive(Debug)]
pub(crate) struct AdminSocket {
    path: PathBuf,
    task: tokio::task::JoinHandle<()>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum AsokError {
    /// Another process listens on the socket.
    #[error("another process listens on the admin socket {0}; stop it or choose another path")]
    InUse(PathBuf),
    /// The socket cannot be created, for example because its directory is missing.
    #[error(
        "cannot open the admin socket {path}: {source}; check its directory, or set admin_socket to an empty value"
    )]
    Open {
        /// The socket's path.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
}

/// Ceph's `CEPH_ADMIN_SOCK_VERSION`.
const PROTOCOL_VERSION: &[u8] = b"2";
const REQUEST_BYTES_MAX: usize = 64 << 10;
const CONNECTIONS_MAX: usize = 32;
/// Timeout for a client to send its request, and to read the reply.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);

/// Opens the socket and serves it in the background.
pub(crate) async fn serve(path: &Path, mode: u32, core: CoreHandle) -> Result<AdminSocket, AsokError> {
    let error = |source| AsokError::Open { path: path.into(), source };
    // A process that was killed leaves its file behind.
    match UnixStream::connect(path).await {
        Ok(_) => return Err(AsokError::InUse(path.into())),
        Err(refused) if refused.kind() == io::ErrorKind::ConnectionRefused => {
            std::fs::remove_file(path).map_err(error)?;
        }
        Err(_) => {}
    }
    let listener = UnixListener::bind(path).map_err(error)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).map_err(error)?;
    let task = tokio::spawn(accept(listener, core));
    Ok(AdminSocket { path: path.into(), task })
}

impl Drop for AdminSocket {
    fn drop(&mut self) {
        self.task.abort();
        let _ = std::fs::remove_file(&self.path);
    }
}

async fn accept(listener: UnixListener, core: CoreHandle) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let Ok(permit) = permits.clone().acquire_owned().await else { return };
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "the admin socket cannot accept connections");
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let core = core.clone();
        tokio::spawn(async move {
            if let Err(error) = serve_connection(stream, &core).await {
                tracing::debug!(%error, "admin socket client disconnected");
            }
            drop(permit);
        });
    }
}

async fn serve_connection(mut stream: UnixStream, core: &CoreHandle) -> io::Result<()> {
    let request = tokio::time::timeout(CLIENT_TIMEOUT, read_request(&mut stream)).await??;
    let output = run_request(&request, core).await;
    let mut reply = Vec::with_capacity(4 + output.len());
    reply.extend_from_slice(&u32::try_from(output.len()).unwrap_or(u32::MAX).to_be_bytes());
    reply.extend_from_slice(&output);
    tokio::time::timeout(CLIENT_TIMEOUT, stream.write_all(&reply)).await??;
    stream.shutdown().await
}

/// Reads up to the NUL or newline that terminates a request.
async fn read_request(stream: &mut UnixStream) -> io::Result<Vec<u8>> {
    let mut request = Vec::new();
    loop {
        match stream.read_u8().await? {
            0 | b'\n' => return Ok(request),
            byte => request.push(byte),
        }
        if request.len() > REQUEST_BYTES_MAX {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "request is too long"));
        }
    }
}

/// Runs a request. Failures are text, as the protocol has no result code.
async fn run_request(request: &[u8], core: &CoreHandle) -> Bytes {
    let Some((words, arguments)) = parse(request) else {
        return format_error(-22, "invalid request: expected JSON with a prefix, or a plain command");
    };
    // collectd sends Ceph's numeric commands, and reads the length of the reply to `0` as the protocol version.
    let words = match words.as_str() {
        "0" => return Bytes::from_static(PROTOCOL_VERSION),
        "1" => "perf dump",
        "2" => "perf schema",
        other => other,
    };
    match core.socket_command(words, arguments).await {
        Ok(CommandReply { code, message, output }) if code < 0 => {
            let mut text = format_error(code, &message).to_vec();
            text.extend_from_slice(&output);
            text.into()
        }
        Ok(reply) if reply.output.is_empty() && !reply.message.is_empty() => (reply.message + "\n").into(),
        Ok(reply) => reply.output,
        Err(error) => format_error(-11, &error.to_string()),
    }
}

/// Splits a request into the command's name and its arguments.
fn parse(request: &[u8]) -> Option<(String, BTreeMap<String, Value>)> {
    let text = std::str::from_utf8(request).ok()?.trim();
    if !text.starts_with('{') {
        return (!text.is_empty()).then(|| (text.into(), BTreeMap::new()));
    }
    let mut arguments: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    let words = arguments.remove("prefix")?.as_str()?.trim().to_owned();
    Some((words, arguments))
}

/// Formats an error as Ceph does: `ERROR: (22) Invalid argument`, then the reason.
fn format_error(code: i32, reason: &str) -> Bytes {
    let text = io::Error::from_raw_os_error(-code).to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    format!("ERROR: ({}) {text}\n{reason}", -code).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::ScriptedCore;

    async fn query(path: &Path, request: &[u8]) -> String {
        let mut stream = UnixStream::connect(path).await.unwrap();
        stream.write_all(request).await.unwrap();
        let length = stream.read_u32().await.unwrap();
        let mut output = String::new();
        stream.read_to_string(&mut output).await.unwrap();
        assert_eq!(output.len(), length as usize);
        output
    }

    #[tokio::test]
    async fn requests_are_json_or_words_ended_by_nul_or_newline() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mon.asok");
        let (core, asked) = ScriptedCore::new()
            .on("mon_status", 0, "", "{\"name\":\"a\"}")
            .on("quorum enter", 0, "started responding to quorum, initiated new election", "")
            .on("sync_force", -1, "are you sure?", "")
            .start();
        let socket = serve(&path, 0o750, core).await.unwrap();
        assert_eq!(
            query(&path, b"{\"prefix\": \"mon_status\", \"format\": \"json\"}\0").await,
            "{\"name\":\"a\"}"
        );
        assert_eq!(*asked.borrow(), ["mon_status {\"format\":\"json\"}"]);
        assert_eq!(query(&path, b"mon_status\n").await, "{\"name\":\"a\"}");
        let entered = query(&path, b"{\"prefix\": \"quorum enter\"}\0").await;
        assert_eq!(entered, "started responding to quorum, initiated new election\n");
        let refused = query(&path, b"sync_force\0").await;
        assert_eq!(refused, "ERROR: (1) Operation not permitted\nare you sure?");
        assert!(query(&path, b"nonsense\0").await.starts_with("ERROR: (22) Invalid argument\n"));
        assert!(query(&path, b"{\"prefix\": 5}\0").await.starts_with("ERROR: (22)"));
        drop(socket);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn numeric_commands_of_collectd_are_served() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mon.asok");
        let core = ScriptedCore::new().on("perf dump", 0, "", "dump").on("perf schema", 0, "", "schema");
        let _socket = serve(&path, 0o750, core.handle()).await.unwrap();
        for (number, output) in [(0, "2"), (1, "dump"), (2, "schema")] {
            let request = format!("{{ \"prefix\": \"{number}\" }}\n");
            assert_eq!(query(&path, request.as_bytes()).await, output);
        }
    }

    #[tokio::test]
    async fn the_socket_gets_its_mode() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mon.asok");
        let _socket = serve(&path, 0o770, ScriptedCore::new().handle()).await.unwrap();
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o770);
    }

    #[tokio::test]
    async fn stale_socket_file_is_replaced_and_a_live_one_is_not() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mon.asok");
        drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
        assert!(path.exists());
        let socket = serve(&path, 0o750, ScriptedCore::new().handle()).await.unwrap();
        let second = serve(&path, 0o750, ScriptedCore::new().handle()).await;
        assert!(matches!(second, Err(AsokError::InUse(_))));
        drop(socket);
        let nowhere = dir.path().join("none").join("mon.asok");
        let error = serve(&nowhere, 0o750, ScriptedCore::new().handle()).await;
        assert!(matches!(error, Err(AsokError::Open { .. })));
    }

    #[tokio::test]
    async fn oversized_request_closes_the_connection() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mon.asok");
        let _socket = serve(&path, 0o750, ScriptedCore::new().handle()).await.unwrap();
        let mut stream = UnixStream::connect(&path).await.unwrap();
        // The write may fail partway, if the daemon has already closed the connection.
        let _ = stream.write_all(&vec![b'x'; REQUEST_BYTES_MAX + 2]).await;
        let mut output = Vec::new();
        let _ = stream.read_to_end(&mut output).await;
        assert!(output.is_empty());
    }
}
