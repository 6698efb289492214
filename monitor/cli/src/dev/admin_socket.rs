//! Admin socket client, equivalent to `ceph daemon`.
//!
//! ```text
//! request: JSON text | NUL          reply: be32 length | text
//! ```

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

/// Maximum reply size. No valid reply is larger.
const REPLY_BYTES_MAX: u32 = 64 << 20;

/// Runs a command without arguments. A monitor that does not reply within `timeout` counts as unreachable.
pub(crate) fn query(socket: &Path, prefix: &str, timeout: Duration) -> io::Result<Value> {
    serde_json::from_slice(&query_bytes(socket, prefix, timeout)?).map_err(io::Error::from)
}

/// Like [`query`], without parsing the reply.
pub(crate) fn query_bytes(socket: &Path, prefix: &str, timeout: Duration) -> io::Result<Vec<u8>> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    let request = serde_json::json!({ "prefix": prefix }).to_string();
    stream.write_all(request.as_bytes())?;
    stream.write_all(&[0])?;
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length);
    if length > REPLY_BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the reply is too long"));
    }
    let mut answer = Vec::new();
    stream.take(length.into()).read_to_end(&mut answer)?;
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn uses_cephs_wire_format() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("asok");
        let listener = UnixListener::bind(&path).unwrap();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = Vec::new();
            let mut byte = [0];
            while stream.read(&mut byte).unwrap() == 1 && byte[0] != 0 {
                request.push(byte[0]);
            }
            let answer = br#"{"state": "leader"}"#;
            stream.write_all(&(answer.len() as u32).to_be_bytes()).unwrap();
            stream.write_all(answer).unwrap();
            request
        });
        let answer = query(&path, "mon_status", Duration::from_secs(5)).unwrap();
        assert_eq!(answer["state"], "leader");
        assert_eq!(server.join().unwrap(), br#"{"prefix":"mon_status"}"#);
        assert!(query(&folder.path().join("none"), "mon_status", Duration::from_secs(5)).is_err());
    }
}
