//! The independent Rust client for Ceph (crate `rados`) connects and runs commands. It supports only AES keys.

use std::process::Command;

use anyhow::Result;

use crate::case::trio;
use crate::outcome::RunOutcome;
use crate::runner::{Skip, World};

/// Checks that client's own implementation of connecting, authentication, the monmap and commands.
pub(crate) fn commands(world: &World) -> Result<()> {
    let Some(program) = &world.rados_client else {
        return Err(Skip("tests/rados-client was not built".to_owned()).into());
    };
    let cluster = trio(world)?;
    let mut client = Command::new("timeout");
    client.args(["-k", "5", "60"]).arg(program).arg(cluster.path("admin.keyring")).arg(&cluster.fsid);
    client.args(cluster.mons.iter().map(|mon| format!("v2:127.0.0.1:{}", mon.port)));
    RunOutcome::run(&mut client, "")?.prints("ok")?.ok().map(drop)
}
