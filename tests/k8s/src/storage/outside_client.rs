//! The clients of `client.py` beside the control plane, where they outlive every node.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command};

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use tempfile::TempDir;

use super::client::{KINDS, WRITES_MIN};
use super::{SAMPLE_RELEASE, Storage, TIMEOUT};
use crate::kube;

/// Processes that write continuously to RBD and CephFS.
#[derive(Debug)]
pub(crate) struct OutsideWriter<'a> {
    storage: &'a Storage,
    /// In the Ceph root's `/tmp`.
    folder: TempDir,
    children: Vec<Child>,
}

impl<'a> OutsideWriter<'a> {
    /// Starts the writers, and waits for their first writes.
    pub(crate) fn start(storage: &'a Storage) -> Result<Self> {
        let root = storage.kube.ceph_root(SAMPLE_RELEASE);
        let folder = tempfile::Builder::new().prefix("writer-").tempdir_in(root.join("tmp"))?;
        let mut writer = Self { storage, folder, children: Vec::new() };
        for kind in KINDS {
            let log = File::create(writer.folder.path().join(kind))?;
            let child = writer.client(kind, "write")?.stdout(log.try_clone()?).stderr(log).spawn()?;
            writer.children.push(child);
        }
        writer.wait_for_writes()?;
        Ok(writer)
    }

    /// Waits for further writes to RBD and to CephFS. Fails if any write has failed.
    pub(crate) fn wait_for_writes(&mut self) -> Result<()> {
        for (index, kind) in KINDS.into_iter().enumerate() {
            let goal = self.count(kind)? + WRITES_MIN;
            wait::until(&format!("writes to {kind}"), TIMEOUT, || {
                let end = self.children[index].try_wait()?;
                ensure!(end.is_none(), "the {kind} client has exited:\n{}", self.errors(kind)?);
                Ok((self.count(kind)? >= goal).then_some(()))
            })?;
        }
        Ok(())
    }

    /// Stops the writers, and compares every acknowledged record with new clients.
    pub(crate) fn verify(mut self) -> Result<()> {
        fs::write(self.folder.path().join("stop"), "")?;
        for (index, kind) in KINDS.into_iter().enumerate() {
            let end = wait::until("the writer to stop", TIMEOUT, || Ok(self.children[index].try_wait()?))?;
            ensure!(end.success(), "the {kind} client has failed:\n{}", self.errors(kind)?);
            let count = self.count(kind)?;
            kube::ok(&mut self.client(kind, &count.to_string())?)?;
            println!("    read all {count} records that the {kind} client wrote");
        }
        Ok(())
    }

    fn client(&self, kind: &str, task: &str) -> Result<Command> {
        let (cluster, name) = (&self.storage.cluster, self.folder.path().file_name().unwrap_or_default());
        let inside = Path::new("/tmp").join(name);
        let config =
            cluster.run(&["get", "configmap", "ceph-csi-config", "-o", r"jsonpath={.data.config\.json}"])?;
        fs::write(self.folder.path().join(format!("{kind}.json")), config)?;
        let mut client = Command::new("chroot");
        client.arg(self.storage.kube.ceph_root(SAMPLE_RELEASE));
        client.args(["python3", "-c", include_str!("client.py"), kind]).arg(name).arg(task);
        for key in ["userID", "userKey"] {
            let template = format!("go-template={{{{.data.{key} | base64decode}}}}");
            client.env(key, cluster.run(&["get", "secret", &format!("ceph-csi-{kind}"), "-o", &template])?);
        }
        client.env("CONFIG", inside.join(format!("{kind}.json"))).env("STOP", inside.join("stop"));
        Ok(client)
    }

    fn count(&self, kind: &str) -> Result<usize> {
        let log = fs::read_to_string(self.folder.path().join(kind))?;
        Ok(log.lines().filter(|line| line.starts_with("written ")).count())
    }

    fn errors(&self, kind: &str) -> Result<String> {
        let log = fs::read_to_string(self.folder.path().join(kind))?;
        Ok(log.lines().filter(|line| !line.starts_with("written ")).collect::<Vec<_>>().join("\n"))
    }
}

impl Drop for OutsideWriter<'_> {
    fn drop(&mut self) {
        for child in &mut self.children {
            // It has exited already, unless the scenario has failed.
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}
