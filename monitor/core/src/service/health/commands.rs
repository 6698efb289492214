//! `health ...`

use super::{merged, mute, render};
use crate::effect::CommandReply;
use crate::service::Read;
use crate::service::command::{Command, read, write};
use crate::service::request::{Call, Failure};

pub(super) const COMMANDS: &[Command] = &[
    read("health", "print the health status and the failing health checks", health),
    write("health mute", "mute a health check, optionally for a limited time", mute::mute),
    write("health unmute", "unmute one health check, or all", mute::unmute),
];

fn health(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let detail = call.arguments.text("detail") == Some("detail");
    let (checks, form) = (merged(read), call.arguments.format());
    Ok(CommandReply::output(render::health(&checks, &read.maps.health.mutes, read.now.wall, form, detail)))
}
