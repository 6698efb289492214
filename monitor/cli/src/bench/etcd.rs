//! A three-member etcd cluster in a temporary directory, and the two gRPC calls that are benchmarked.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use bytes::{BufMut, Bytes};
use h2::client::SendRequest;
use tokio::net::TcpStream;

use super::load::{self, LoadClient, Operation, Plan};
use super::{BenchError, QUORUM_TIMEOUT};

/// A failure to benchmark etcd.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EtcdError {
    #[error("cannot start {0}: {1}; install etcd, or name the program with --etcd")]
    NotStarted(PathBuf, std::io::Error),
    #[error("etcd does not accept writes; last log line: {0}")]
    NotReady(String),
    #[error("etcd: {0}")]
    Io(#[from] std::io::Error),
    #[error("etcd: {0}")]
    Http2(#[from] h2::Error),
    #[error("etcd: {0}")]
    Request(#[from] http::Error),
}

/// Three etcd members, which are killed on drop.
pub(super) struct EtcdTrio {
    members: Vec<(SocketAddr, Child)>,
    folder: tempfile::TempDir,
}

/// A client with its own connection, and the call that it repeats.
#[derive(Clone)]
pub(super) struct Call {
    connection: SendRequest<Bytes>,
    method: http::Uri,
    message: Bytes,
}

impl EtcdTrio {
    /// Starts the members with etcd's defaults: each commit is synced, and nothing is encrypted.
    pub(super) fn start(program: &Path) -> Result<Self, EtcdError> {
        // Bind all listeners at once, so that the ports are distinct.
        let held =
            (0..6).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<Result<Vec<_>, _>>()?;
        let addrs = held.into_iter().map(|held| held.local_addr()).collect::<Result<Vec<_>, _>>()?;
        let (for_clients, for_peers) = addrs.split_at(3);
        let all: Vec<_> =
            for_peers.iter().enumerate().map(|(name, peer)| format!("{name}=http://{peer}")).collect();
        let mut trio = Self { members: Vec::new(), folder: tempfile::tempdir()? };
        let log = File::create(trio.folder.path().join("log"))?;
        for (name, (client, peer)) in for_clients.iter().zip(for_peers).enumerate() {
            let mut etcd = Command::new(program);
            etcd.arg("--data-dir").arg(trio.folder.path().join(name.to_string())).args([
                format!("--name={name}"),
                format!("--initial-cluster={}", all.join(",")),
                format!("--listen-client-urls=http://{client}"),
                format!("--advertise-client-urls=http://{client}"),
                format!("--listen-peer-urls=http://{peer}"),
                format!("--initial-advertise-peer-urls=http://{peer}"),
            ]);
            let child = etcd.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log.try_clone()?).spawn();
            trio.members
                .push((*client, child.map_err(|error| EtcdError::NotStarted(program.into(), error))?));
        }
        Ok(trio)
    }

    /// Connects clients evenly across the members, and creates a key for each.
    pub(super) async fn connect(&mut self, plan: &Plan) -> Result<Vec<Call>, EtcdError> {
        let mut calls = Vec::new();
        for index in 0..plan.clients_max() {
            let (member, key, value) =
                (index % self.members.len(), load::key(index), "x".repeat(plan.value_size));
            let put =
                tokio::time::timeout(QUORUM_TIMEOUT, self.first_put(member, grpc_message(&[&key, &value])))
                    .await;
            let put = put.map_err(|_| self.not_ready())??;
            calls.push(match plan.operation {
                Operation::Put => put,
                Operation::Get => {
                    Call { method: http::Uri::from_static(RANGE), message: grpc_message(&[&key]), ..put }
                }
            });
        }
        Ok(calls)
    }

    /// Retries a put until the member listens and has a leader.
    async fn first_put(&mut self, member: usize, message: Bytes) -> Result<Call, EtcdError> {
        let (addr, process) = &mut self.members[member];
        let mut tries = tokio::time::interval(Duration::from_millis(50));
        while process.try_wait()?.is_none() {
            tries.tick().await;
            let Ok(stream) = TcpStream::connect(*addr).await else { continue };
            stream.set_nodelay(true)?;
            let (connection, driver) = h2::client::handshake(stream).await?;
            tokio::spawn(driver);
            let mut put = Call { connection, method: http::Uri::from_static(PUT), message: message.clone() };
            if put.call().await.unwrap_or(false) {
                return Ok(put);
            }
        }
        Err(self.not_ready())
    }

    fn not_ready(&self) -> EtcdError {
        let log = std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
        EtcdError::NotReady(log.lines().last().unwrap_or_default().to_owned())
    }
}

impl Drop for EtcdTrio {
    fn drop(&mut self) {
        for (_, process) in &mut self.members {
            // The process may have exited already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

const PUT: &str = "http://localhost/etcdserverpb.KV/Put";
/// Linearizable by default, like moncluster's reads.
const RANGE: &str = "http://localhost/etcdserverpb.KV/Range";

impl Call {
    async fn call(&mut self) -> Result<bool, EtcdError> {
        let request = http::Request::post(self.method.clone()).header("content-type", "application/grpc");
        std::future::poll_fn(|cx| self.connection.poll_ready(cx)).await?;
        let (response, mut body) =
            self.connection.send_request(request.header("te", "trailers").body(())?, false)?;
        body.send_data(self.message.clone(), true)?;
        let mut answer = response.await?.into_body();
        while let Some(data) = answer.data().await {
            answer.flow_control().release_capacity(data?.len())?;
        }
        Ok(answer.trailers().await?.is_some_and(|end| end.get("grpc-status").is_some_and(|code| code == "0")))
    }
}

impl LoadClient for Call {
    async fn run_once(&mut self) -> Result<bool, BenchError> {
        Ok(self.call().await?)
    }
}

/// Encodes a gRPC message whose fields 1, 2 ... are bytes: the key, and for a put the value.
fn grpc_message(fields: &[&str]) -> Bytes {
    const LENGTH_DELIMITED: u8 = 2;
    let mut body = Vec::new();
    for (number, field) in (1..).zip(fields) {
        body.put_u8(number << 3 | LENGTH_DELIMITED);
        let mut length = field.len();
        while length >= 0x80 {
            body.put_u8(length as u8 | 0x80);
            length >>= 7;
        }
        body.put_u8(length as u8);
        body.put_slice(field.as_bytes());
    }
    [&[0][..], &(body.len() as u32).to_be_bytes(), &body].concat().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_varints_inside_a_frame() {
        let put = grpc_message(&["k", &"x".repeat(300)]);
        assert_eq!((&put[..12], put.len()), (&b"\0\0\0\x01\x32\x0a\x01k\x12\xac\x02x"[..], 311));
    }
}
