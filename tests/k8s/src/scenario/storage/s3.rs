//! An S3 server beside the control plane, which only the lab reaches.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};
use moncluster_wait as wait;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::lab::SERVER;
use crate::world::TIMEOUT;

/// SeaweedFS's default ports.
const FILER_PORT: u16 = 8888;
const S3_PORT: u16 = 8333;

/// SeaweedFS with the bucket `ceph`. It is killed when it is dropped.
pub(super) struct S3 {
    process: Child,
    _folder: TempDir,
}

impl S3 {
    /// Starts the server. The caller is in the control plane's network namespace.
    pub(super) fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let credentials = json!([{"accessKey": "backup", "secretKey": "secret"}]);
        let identities =
            json!({"identities": [{"name": "backup", "credentials": credentials, "actions": ["Admin"]}]});
        fs::write(folder.path().join("s3.json"), identities.to_string())?;
        let mut weed = Command::new("weed");
        weed.args([
            "server",
            "-s3",
            "-dir=.",
            "-s3.config=s3.json",
            "-master.telemetry=false",
            "-s3.port.iceberg=0",
        ]);
        weed.args([
            "-master.volumeSizeLimitMB=64",
            "-filer.localSocket=filer.sock",
            "-s3.localSocket=s3.sock",
        ]);
        weed.args(["ip", "ip.bind"].map(|flag| format!("-{flag}={SERVER}")));
        let process = weed.current_dir(&folder).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let server = Self { process: process.context("cannot start SeaweedFS (weed)")?, _folder: folder };
        wait::until("the S3 server", TIMEOUT, || Ok(TcpStream::connect((SERVER, S3_PORT)).ok()))?;
        let mut filer = TcpStream::connect((SERVER, FILER_PORT))?;
        filer.write_all(b"POST /buckets/ceph/ HTTP/1.0\r\nContent-Length: 0\r\n\r\n")?;
        std::io::read_to_string(filer)?;
        Ok(server)
    }

    /// Returns the Secret `s3`, with the endpoint and the credentials.
    pub(super) fn secret() -> Value {
        let config = format!(
            "endpoint_url = http://{SERVER}:{S3_PORT}\naws_access_key_id = backup\naws_secret_access_key = secret\n"
        );
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s3"}, "stringData": {"config": config}})
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}
