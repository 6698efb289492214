//! The monitor command behind `mon backup`.

use crate::effect::CommandReply;
use crate::service::Read;
use crate::service::command::{Command, Xml, read};
use crate::service::request::{Call, Failure};
use crate::service::versions::LAST_COMMITTED;

/// A read, so it waits for the quorum. It is marked as revealing secrets, so the audit log shows who took a backup.
pub(super) const COMMANDS: &[Command] =
    &[read("mon backup-version", "print the Paxos version that a backup taken now must include", version)
        .xml(Xml::Plain)
        .reveals_secrets()];

fn version(read: &Read<'_>, _: &Call) -> Result<CommandReply, Failure> {
    Ok(CommandReply::output(read.store.read_version("paxos", LAST_COMMITTED)?.to_string()))
}
