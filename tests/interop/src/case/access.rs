//! Caps and keys.

use std::fs;

use anyhow::{Result, ensure};

use crate::case::{both_trios, trio};
use crate::cluster::Cluster;
use crate::runner::World;

const EACCES: i32 = 13;

/// Caps are checked for every command.
pub(crate) fn caps_are_enforced(world: &World) -> Result<()> {
    let cluster = trio(world)?;
    let create_client = |name: &str, caps: &[&str]| -> Result<Vec<String>> {
        let entity = format!("client.{name}");
        let keyring = cluster.ceph(&[&["auth", "get-or-create", &entity], caps].concat())?.ok()?;
        fs::write(cluster.path(&format!("{name}.keyring")), keyring)?;
        let path = cluster.chroot_path(&format!("{name}.keyring")).display().to_string();
        Ok(vec!["-n".into(), entity, "-k".into(), path])
    };
    let reader = create_client("reader", &["mon", "allow r"])?;
    let reader: Vec<&str> = reader.iter().map(String::as_str).collect();
    cluster.ceph_with(&reader, &["-s"])?.ok()?;
    cluster.ceph_with(&reader, &["config-key", "set", "a", "b"])?.fails_with(EACCES)?;
    cluster.ceph_with(&reader, &["config-key", "get", "a"])?.fails_with(EACCES)?;
    cluster.ceph_with(&reader, &["auth", "ls"])?.fails_with(EACCES)?;
    cluster.ceph_with(&reader, &["mon", "rm", "c"])?.fails_with(EACCES)?;
    let keys = create_client("keys", &["mon", "allow command \"config-key get\" with key prefix mine/"])?;
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    cluster.ceph(&["config-key", "set", "mine/a", "1"])?.ok()?;
    cluster.ceph(&["config-key", "set", "other/a", "2"])?.ok()?;
    // The CLI first lists the commands, which every session may do.
    cluster.ceph_with(&keys, &["config-key", "get", "mine/a"])?.prints("1")?.ok()?;
    cluster.ceph_with(&keys, &["config-key", "get", "other/a"])?.fails_with(EACCES)?;
    let none = create_client("none", &["osd", "allow r"])?;
    let none: Vec<&str> = none.iter().map(String::as_str).collect();
    let said = cluster.ceph_with(&none, &["-s"])?;
    ensure!(said.code != 0, "without mon caps nothing is served: {said}");
    // None of the rejected commands took effect.
    cluster.ceph(&["config-key", "exists", "a"])?.fails_with(2)?;
    Ok(())
}

/// Caps allow the same `tell` commands, argument constraints and self-managed snapshots as on ceph-mon.
pub(crate) fn caps_match_ceph_mon(world: &World) -> Result<()> {
    let allowed = |cluster: &Cluster| {
        fs::write(cluster.path("caps.py"), include_str!("../caps.py"))?;
        let mut python = cluster.ceph_root.tool_within(300, "python3");
        python.arg(cluster.chroot_path("caps.py")).arg(cluster.chroot_path("ceph.conf"));
        crate::outcome::RunOutcome::run(&mut python, "")?.json()
    };
    let (moncluster, ceph_mon) = both_trios(world)?;
    let (moncluster, ceph_mon) = (allowed(&moncluster)?, allowed(&ceph_mon)?);
    ensure!(moncluster == ceph_mon, "moncluster allows {moncluster:#}\nceph-mon allows {ceph_mon:#}");
    Ok(())
}

/// A client with another cluster's key is rejected quickly, with a clear error. One with another fsid learns this
/// cluster's.
pub(crate) fn wrong_key_and_fsid(world: &World) -> Result<()> {
    let cluster = trio(world)?;
    let path = cluster.chroot_path("wrong.keyring").display().to_string();
    let mut tool = cluster.ceph_root.tool("ceph-authtool");
    tool.args(["--create-keyring", "--gen-key", "-n", "client.admin"]).arg(&path);
    crate::outcome::RunOutcome::run(&mut tool, "")?.ok()?;
    let said = cluster.ceph_with(&["-k", &path], &["-s"])?;
    ensure!(said.code != 0, "a wrong key must be rejected: {said}");
    let text = format!("{}{}", said.out, said.err).to_lowercase();
    ensure!(text.contains("denied") || text.contains("errno 13"), "the error must be clear: {said}");
    // A client adopts the fsid of the first monmap that it gets, and uses it in its commands. So a client with the
    // right keys and addresses is served, by ceph-mon as well (seen with 16, 18 and 20), and learns the real fsid.
    let conf = fs::read_to_string(cluster.path("ceph.conf"))?
        .replace(&cluster.fsid, "00000000-0000-4000-8000-000000000001");
    fs::write(cluster.path("other.conf"), conf)?;
    let other = cluster.chroot_path("other.conf").display().to_string();
    let mut ceph = cluster.ceph_root.tool("ceph");
    ceph.args(["-c", &other, "--connect-timeout", "60", "fsid"]);
    let said = crate::outcome::RunOutcome::run(&mut ceph, "")?.ok()?;
    ensure!(said.trim() == cluster.fsid, "of cluster {}: {said}", cluster.fsid);
    Ok(())
}
