//! `mon set-addrs` and `mon enable-msgr2`, and parsing of addresses.

use std::fmt;
use std::net::SocketAddr;

use mon_types::addr::{AddrType, AddrVec, BadAddr, EntityAddr, PORT_LEGACY, PORT_MSGR2};

use super::change::{Change, refused, require_mon, run_change};
use super::{current, edit, guard};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure};

pub(super) const COMMANDS: &[Command] = &[
    write("mon set-addrs", "set the addresses of a monitor", |round, call| {
        run_change(round, call, set_addrs)
    }),
    write(
        "mon enable-msgr2",
        "add a msgr2 address to monitors that have only a msgr1 address",
        |round, call| run_change(round, call, enable_msgr2),
    ),
];

/// Parses addresses, and rejects those that are invalid for a monitor.
fn parse(text: &str, what: &str) -> Result<AddrVec, Failure> {
    let refused = |error: &dyn fmt::Display| Failure::refused(Errno::EINVAL, format!("{what}: {error}"));
    let addrs: AddrVec = text.parse().map_err(|error: BadAddr| refused(&error))?;
    addrs.of_monitor().map_err(|error| refused(&error))
}

/// Parses the address of a new monitor. As in Ceph, the msgr1 port or no port means both default ports, because old
/// guides rely on that.
pub(super) fn parse_new(text: &str) -> Result<AddrVec, Failure> {
    let socket = match text.parse::<AddrVec>().as_ref().map(|addrs| &*addrs.0) {
        Ok(
            [
                EntityAddr {
                    kind: AddrType::Legacy | AddrType::Msgr2 | AddrType::Any,
                    socket: Some(socket),
                    ..
                },
            ],
        ) => *socket,
        Ok(_) | Err(_) => return parse(text, "addr"),
    };
    let typed_v2 = text.contains("v2:");
    match socket.port() {
        0 => parse(&socket.ip().to_string(), "addr"),
        PORT_LEGACY if !typed_v2 => parse(&socket.ip().to_string(), "addr"),
        PORT_MSGR2 => parse(&format!("v2:{socket}"), "addr"),
        _ => parse(text, "addr"),
    }
}

fn set_addrs(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    require_mon(round, name)?;
    let text = call.arguments.text("addrs").unwrap_or_default();
    // Without a type it is a msgr2 address whatever the port, as in Ceph.
    let addrs = match text.parse::<SocketAddr>() {
        Ok(socket) => parse(&format!("v2:{socket}"), "addrs")?,
        Err(_) => parse(text, "addrs")?,
    };
    let there = current(round).mons.get(name).map(|info| info.addrs.clone()).unwrap_or_default();
    if there == addrs {
        return Ok(Change::None(String::new()));
    }
    edit(round).set_addrs(name, &addrs).map_err(refused)?;
    if there.msgr2_socket() == addrs.msgr2_socket() {
        return Ok(Change::Done(String::new()));
    }
    if guard::is_needed_for_quorum(&round.view, current(round), name)
        && !call.arguments.switch("yes_i_really_mean_it")
    {
        let text = format!(
            "the others are not enough for a quorum: nothing would be served until mon.{name} is started again at \
             {addrs}. Start those that are down first, or add --yes-i-really-mean-it"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    Ok(Change::Done(format!("mon.{name} listens at {addrs} once it is started again")))
}

/// Adds the default msgr2 port to every monitor with the default msgr1 port.
fn enable_msgr2(round: &mut Round<'_>, _: &Call) -> Result<Change, Failure> {
    let names = current(round).clone().enable_msgr2();
    if names.is_empty() {
        return Ok(Change::None("all monitors have already enabled msgr2".into()));
    }
    edit(round).enable_msgr2();
    Ok(Change::Done(format!("enabled msgr2 for {}", names.join(","))))
}
