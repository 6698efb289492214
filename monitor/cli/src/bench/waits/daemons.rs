//! Ceph daemons and a librados client, from the root file system of a release.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use bytes::Bytes;
use mon_client::stock::StockError;
use mon_client::{Client, Target};
use serde_json::json;

use super::POLL_INTERVAL;
use crate::bench::BenchError;
use crate::bench::osds::command;

const CLIENT: &str = include_str!("client.py");
const MEMSTORE_BYTES: u64 = 1 << 30;

/// The running daemons. Dropping this kills them and removes their files.
pub(in crate::bench) struct Daemons {
    admin: Client,
    /// The processes by entity name, such as `osd.0`.
    running: BTreeMap<String, Process>,
    root: PathBuf,
    folder: tempfile::TempDir,
}

impl Daemons {
    /// Writes the files that daemons and clients of this cluster need.
    pub(super) async fn new(root: &Path, target: &Target, admin: &Client) -> Result<Self, BenchError> {
        let folder = tempfile::Builder::new().prefix("mon-waits-").tempdir_in(root.join("tmp"));
        let folder = folder.map_err(io_error("creating a temporary directory"))?;
        let daemons = Self { admin: admin.clone(), running: BTreeMap::new(), root: root.into(), folder };
        let hosts: Vec<String> = target.monitors.iter().map(|addr| format!("[v2:{addr}]")).collect();
        let (fsid, hosts, inside) = (admin.monmap().await?.fsid, hosts.join(","), daemons.chroot_folder());
        let inside = inside.display();
        let conf = format!(
            "[global]\nfsid = {fsid}\nmon_host = {hosts}\npublic_addr = 127.0.0.1\ncluster_addr = 127.0.0.1\n\
             keyring = {inside}/$name/keyring\nrun_dir = {inside}\ncrash_dir = {inside}\npid_file =\n\
             admin_socket = {inside}/$name.asok\nlog_file = {inside}/$name.log\n\
             osd_data = {inside}/$name\nmgr_data = {inside}/$name\nmds_data = {inside}/$name\n\
             osd_objectstore = memstore\nmemstore_device_bytes = {MEMSTORE_BYTES}\n\
             [osd]\ncrush_location = root=default host=host$id\n"
        );
        fs::write(daemons.folder.path().join("ceph.conf"), conf).map_err(io_error("writing ceph.conf"))?;
        daemons.create_key("client.bench", &["mon", "allow *", "osd", "allow *"]).await?;
        Ok(daemons)
    }

    pub(super) async fn start_osd(&mut self, id: u32) -> Result<(), BenchError> {
        let (uuid, name) = (uuid::Uuid::new_v4().to_string(), format!("osd.{id}"));
        command(&self.admin, "osd new", json!({"uuid": uuid, "id": id}), Bytes::new()).await?;
        self.create_key(&name, &["mon", "allow profile osd", "mgr", "allow profile osd", "osd", "allow *"])
            .await?;
        let mkfs = self
            .command("ceph-osd", &["-c", "ceph.conf", "-n", &name, "--osd-uuid", &uuid, "--mkfs"])
            .spawn();
        Process(mkfs.map_err(io_error("starting ceph-osd"))?).finish("ceph-osd --mkfs").await?;
        self.spawn("ceph-osd", name)
    }

    /// Starts a manager (`mgr`) or an MDS (`mds`).
    pub(super) async fn start(&mut self, kind: &str, id: &str) -> Result<(), BenchError> {
        let (name, profile) = (format!("{kind}.{id}"), format!("allow profile {kind}"));
        self.create_key(&name, &["mon", &profile, "mgr", "allow *", "osd", "allow *", "mds", "allow *"])
            .await?;
        self.spawn(&format!("ceph-{kind}"), name)
    }

    /// Sends SIGKILL to a daemon.
    pub(super) fn kill(&mut self, name: &str) {
        self.running.remove(name);
    }

    pub(super) fn osd_pids(&self) -> impl Iterator<Item = u32> {
        self.running.iter().filter(|(name, _)| name.starts_with("osd.")).map(|(_, osd)| osd.0.id())
    }

    /// Starts `client.py` with one of its modes.
    pub(super) fn client(&self, mode: &str) -> Result<Process, BenchError> {
        let client = self.command("python3", &["-c", CLIENT, mode]).stdin(Stdio::piped()).spawn();
        client.map(Process).map_err(io_error("starting python3"))
    }

    async fn create_key(&self, name: &str, caps: &[&str]) -> Result<(), BenchError> {
        let arguments = json!({"entity": name, "caps": caps});
        let keyring = command(&self.admin, "auth get-or-create", arguments, Bytes::new()).await?;
        let data = self.folder.path().join(name);
        fs::create_dir(&data)
            .and_then(|()| fs::write(data.join("keyring"), keyring))
            .map_err(io_error("writing a keyring"))
    }

    fn spawn(&mut self, program: &str, name: String) -> Result<(), BenchError> {
        let mut daemon = self.command(program, &["-c", "ceph.conf", "-f", "-n", &name]);
        let child = daemon.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        self.running.insert(name, Process(child.map_err(io_error("starting a Ceph daemon"))?));
        Ok(())
    }

    /// Builds a command that runs in the chroot. `chroot` and `env` exec the program, so signals reach it.
    fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new("chroot");
        command.arg(&self.root).args(["env", "-C"]).arg(self.chroot_folder()).arg(program).args(arguments);
        command.env_remove("CEPH_ARGS").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    fn chroot_folder(&self) -> PathBuf {
        Path::new("/tmp").join(self.folder.path().file_name().unwrap_or_default())
    }
}

/// A child process. Dropping this kills it.
pub(super) struct Process(Child);

impl Process {
    /// Waits until the process has printed one line, or has exited.
    pub(super) async fn skip_line(&mut self) {
        let Some(mut stdout) = self.0.stdout.take() else { return };
        let reading = tokio::task::spawn_blocking(move || {
            let mut byte = [0];
            while stdout.read_exact(&mut byte).is_ok() && byte != *b"\n" {}
            stdout
        });
        self.0.stdout = reading.await.ok();
    }

    /// Closes standard input, waits for a successful exit, and returns standard output, which must fit in a pipe.
    pub(super) async fn finish(mut self, program: &str) -> Result<String, BenchError> {
        drop(self.0.stdin.take());
        let status = loop {
            match self.0.try_wait().map_err(io_error("waiting for a program"))? {
                Some(status) => break status,
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        };
        if !status.success() {
            return Err(StockError::Failed {
                program: program.into(),
                stderr: read_all(self.0.stderr.take()),
            }
            .into());
        }
        Ok(read_all(self.0.stdout.take()))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn read_all(pipe: Option<impl Read>) -> String {
    pipe.and_then(|pipe| io::read_to_string(pipe).ok()).unwrap_or_default().trim().to_owned()
}

pub(super) fn io_error(what: &'static str) -> impl Fn(io::Error) -> BenchError {
    move |error| StockError::Io { what: what.into(), error }.into()
}
