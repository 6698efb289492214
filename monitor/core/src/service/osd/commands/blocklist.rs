//! The `osd blocklist` commands. OSDs reject blocklisted clients.

use mon_options::opt;
use mon_osdmap::blocklist::{Blocklist, BlocklistKey};
use mon_types::addr::{AddrText, AddrType, EntityAddr};
use mon_types::features::Features;
use mon_types::time::UTime;
use serde_json::{Value, json};

use crate::command::arguments::Format;
use crate::command::{format, timestamp, xml};
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read, write};
use crate::service::osd::epoch::pending::{changed, request_epoch};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write(
        "osd blocklist",
        "add or remove a blocklist entry for a client address or, with 'range', a network",
        add_or_remove,
    ),
    write("osd blacklist", "deprecated alias of osd blocklist", add_or_remove),
    read("osd blocklist ls", "list blocklist entries and their expiry times", list).xml(Xml::Plain),
    read("osd blacklist ls", "deprecated alias of osd blocklist ls", list).xml(Xml::Plain),
    write("osd blocklist clear", "remove all blocklist entries", clear),
    write("osd blacklist clear", "deprecated alias of osd blocklist clear", clear),
];

/// The target of a command: a client (or with port and nonce 0 a whole host), or a network.
struct BlocklistTarget {
    addr: EntityAddr,
    is_range: bool,
}

impl std::fmt::Display for BlocklistTarget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.is_range { "cidr:" } else { "" })?;
        EntityAddr { kind: AddrType::Any, ..self.addr }.fmt(f)
    }
}

fn parse_target(call: &Call) -> Result<BlocklistTarget, Failure> {
    let refused = |text: String| Failure::refused(Errno::EINVAL, text);
    let text = call.arguments.text("addr").unwrap_or_default();
    match call.arguments.text("range") {
        None | Some("") => {}
        Some("range") => return parse_cidr(text),
        Some(_) => return Err(refused("Did you mean to specify \"osd blocklist range\"?".into())),
    }
    // Without `range`, what follows the slash is a nonce and not a prefix length.
    let addr = parse_addr(text).ok_or_else(|| refused(format!("unable to parse address {text}")))?;
    Ok(BlocklistTarget { addr: BlocklistKey::client(addr).0, is_range: false })
}

fn parse_addr(text: &str) -> Option<EntityAddr> {
    let scanned = AddrText::scan(text).filter(|(_, rest)| rest.is_empty());
    scanned.map(|(addr, _)| addr.typed_by_port()).or_else(|| text.parse().ok())
}

fn parse_cidr(text: &str) -> Result<BlocklistTarget, Failure> {
    let refused = |text: String| Failure::refused(Errno::EINVAL, text);
    let not_cidr = || {
        let shown =
            text.parse::<std::net::IpAddr>().map_or_else(|_| text.to_owned(), |ip| format!("v2:{ip}:0/0"));
        refused(format!("You specified a range command, but {shown} does not parse as a CIDR range"))
    };
    // `osd blocklist ls` prints a range with port 0. A prefix length of 0 would blocklist every client.
    let range = parse_addr(text).and_then(|addr| Some((addr.socket?, addr.nonce)));
    let (socket, bits) =
        range.filter(|(socket, bits)| socket.port() == 0 && *bits > 0).ok_or_else(not_cidr)?;
    let ip = socket.ip();
    if bits > if ip.is_ipv4() { 32 } else { 128 } {
        return Err(refused("Too many bits in range for that protocol!".into()));
    }
    // The prefix length is stored in the nonce field.
    let addr = EntityAddr { kind: AddrType::Cidr, nonce: bits, socket: Some((ip, 0).into()) };
    Ok(BlocklistTarget { addr, is_range: true })
}

fn add_or_remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let operation = call.arguments.text("blocklistop").or_else(|| call.arguments.text("blacklistop"));
    let target = parse_target(call)?;
    if target.is_range {
        // An OSD without the feature would keep serving the network.
        super::require_cluster_features(round, Features::RANGE_BLOCKLIST)?;
    }
    match operation {
        Some("add") => add(round, call, &target),
        Some("rm") => Ok(remove(round, &target)),
        _ => Ok(Prepared::unchanged(CommandReply::default())),
    }
}

fn add(round: &mut Round<'_>, call: &Call, target: &BlocklistTarget) -> Result<Prepared, Failure> {
    let secs =
        call.arguments.float("expire").unwrap_or_else(|| round.option(opt::MON_OSD_BLOCKLIST_DEFAULT_EXPIRE));
    let until = add_secs(round.blocklist_start(), secs);
    let key = BlocklistKey(target.addr);
    let next = round.next_osdmap().next;
    let (new, old) = match target.is_range {
        true => (&mut next.new_range_blocklist, &mut next.old_range_blocklist),
        false => (&mut next.new_blocklist, &mut next.old_blocklist),
    };
    new.insert(key, until);
    old.retain(|addr| *addr != target.addr);
    Ok(changed(round, format!("blocklisting {target} until {} ({secs} sec)", timestamp::text(until))))
}

pub(crate) fn add_secs(now: UTime, secs: f64) -> UTime {
    let at = (f64::from(now.sec) + secs).clamp(0.0, f64::from(u32::MAX));
    UTime { sec: at as u32, nsec: now.nsec }
}

fn remove(round: &mut Round<'_>, target: &BlocklistTarget) -> Prepared {
    let key = BlocklistKey(target.addr);
    let map = round.next_osdmap();
    let (list, new, old) = match target.is_range {
        true => {
            (&map.base.range_blocklist, &mut map.next.new_range_blocklist, &mut map.next.old_range_blocklist)
        }
        false => (&map.base.blocklist, &mut map.next.new_blocklist, &mut map.next.old_blocklist),
    };
    let is_new = new.remove(&key).is_some();
    let is_there = list.contains_key(&key) && !old.contains(&target.addr);
    if !is_new && !is_there {
        return Prepared::unchanged(CommandReply::done(format!("{target} isn't blocklisted")));
    }
    if is_there {
        old.push(target.addr);
    }
    changed(round, format!("un-blocklisting {target}"))
}

fn clear(round: &mut Round<'_>, _: &Call) -> Result<Prepared, Failure> {
    let map = round.next_osdmap();
    let all = |list: &Blocklist| -> Vec<EntityAddr> { list.keys().map(|key| key.0).collect() };
    map.next.old_blocklist = all(&map.base.blocklist);
    map.next.old_range_blocklist = all(&map.base.range_blocklist);
    map.next.new_blocklist.clear();
    map.next.new_range_blocklist.clear();
    Ok(changed(round, " removed all blocklist entries"))
}

fn list(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let shown = |addr: &EntityAddr| EntityAddr { kind: AddrType::Any, ..*addr }.to_string();
    let output = match call.arguments.format() {
        Format::Plain => {
            let lines = |list: &Blocklist, kind: &str| -> String {
                list.iter()
                    .map(|(addr, until)| format!("{kind}{} {}\n", shown(&addr.0), timestamp::text(*until)))
                    .collect()
            };
            lines(&map.blocklist, "") + &lines(&map.range_blocklist, "cidr:")
        }
        Format::Json | Format::JsonPretty => {
            // ceph-mon prints two documents in a row.
            let entries = |list: &Blocklist, key: &str| -> Value {
                list.iter()
                    .map(|(addr, until)| json!({ key: shown(&addr.0), "until": timestamp::text(*until) }))
                    .collect()
            };
            let print = |root: &str, list: Value| {
                let json = CommandReply::output(format::json(call.arguments.format(), &list));
                let output = xml::reply(&call.arguments, Some(root), json).output;
                let is_indented =
                    output.trim_ascii_end().contains(&b'\n') || call.arguments.format() != Format::Json;
                String::from_utf8_lossy(if is_indented { &output } else { output.trim_ascii_end() })
                    .into_owned()
            };
            print("blocklist", entries(&map.blocklist, "addr"))
                + &print("range_blocklist", entries(&map.range_blocklist, "range"))
        }
    };
    let count = map.blocklist.len() + map.range_blocklist.len();
    Ok(CommandReply::output(output).with_message(format!("listed {count} entries")))
}

/// Blocklists addresses until `until`, for a service that must fence a daemon. Returns the epoch that will contain
/// the entries.
pub(crate) fn blocklist_addrs(
    round: &mut Round<'_>,
    addrs: impl IntoIterator<Item = EntityAddr>,
    until: UTime,
) -> mon_types::id::MapEpoch {
    let next = round.next_osdmap().next;
    next.new_blocklist.extend(addrs.into_iter().map(|addr| (BlocklistKey::client(addr), until)));
    let epoch = next.epoch;
    request_epoch(round);
    epoch
}

/// Removes an address from the blocklist, like `osd blocklist rm`.
pub(crate) fn unblocklist(round: &mut Round<'_>, addr: EntityAddr) -> Prepared {
    remove(round, &BlocklistTarget { addr, is_range: false })
}
