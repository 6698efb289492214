//! Commands that change file systems and the roles of MDS daemons.

mod compat;
mod create;
mod daemons;
mod features;
mod mirror;
mod names;
mod pools;
mod ranks;
mod set;
mod teardown;

pub(super) use self::compat::COMMANDS as COMPAT;
pub(super) use self::create::COMMANDS as NEW;
pub(super) use self::daemons::COMMANDS as DAEMONS;
pub(super) use self::features::{CLIENT_FEATURES, COMMANDS as FEATURES, name_of as client_feature};
pub(super) use self::mirror::COMMANDS as MIRROR;
pub(super) use self::names::COMMANDS as NAMES;
pub(super) use self::pools::COMMANDS as POOLS;
pub(super) use self::ranks::COMMANDS as RANKS;
pub(super) use self::set::COMMANDS as SET;
pub(super) use self::teardown::COMMANDS as END;

use mon_types::fsmap::{Filesystem, FsId, FsMap, Gid, MdsInfo, MdsMetricKind, MdsRank};
use mon_types::release::Release;

use super::filter::{may_change, may_name};
use super::pending::current;
use crate::service::Round;
use crate::service::request::{Call, Errno, Failure};

fn text<'a>(call: &'a Call, name: &str) -> &'a str {
    call.arguments.text(name).unwrap_or_default()
}

pub(super) fn refused(errno: Errno, text: impl Into<String>) -> Failure {
    Failure::refused(errno, text)
}

/// Returns the file system that an argument names, if the client may change it.
pub(super) fn writable_fs<'a>(
    round: &'a Round<'_>,
    call: &Call,
    argument: &str,
) -> Result<(FsId, &'a Filesystem), Failure> {
    let name = text(call, argument);
    // Pacific (16) reports a file system that the caps hide as missing, and later releases as denied.
    let is_hidden = round.identity.release == Release::Pacific && may_name(&call.requester, name).is_err();
    let found = current(round).find_by_name(name).filter(|_| !is_hidden);
    let found = found.ok_or_else(|| refused(Errno::ENOENT, format!("Filesystem not found: '{name}'")))?;
    may_change(&call.requester, name)?;
    Ok(found)
}

/// Fails with `why` unless `--yes-i-really-mean-it` was passed.
pub(super) fn require_confirmation(call: &Call, why: &str) -> Result<(), Failure> {
    match call.arguments.switch("yes_i_really_mean_it") {
        true => Ok(()),
        false => Err(refused(Errno::EPERM, why)),
    }
}

/// Parses a boolean in the spellings that ceph-mon accepts.
fn parse_bool(text: &str) -> Result<bool, Failure> {
    match text {
        "false" | "no" | "0" => Ok(false),
        "true" | "yes" | "1" => Ok(true),
        _ => Err(refused(Errno::EINVAL, "value must be false|no|0 or true|yes|1")),
    }
}

/// Parses a role: `RANK` of the default file system, or `NAME:RANK`.
fn parse_role(map: &FsMap, text: &str) -> Result<(FsId, MdsRank), Failure> {
    let (id, rank) = match text.rsplit_once(':') {
        // A number may be an FSCID or a name; the FSCID takes precedence.
        Some((fs, rank)) => {
            let by_id = fs.parse().ok().map(FsId).filter(|id| map.filesystems.contains_key(id));
            let id = by_id.or_else(|| map.find_by_name(fs).map(|(id, _)| id));
            (id.ok_or_else(|| refused(Errno::ENOENT, "Invalid filesystem"))?, rank)
        }
        None if map.default_fs == FsId::NONE => return Err(refused(Errno::ENOENT, "No filesystem selected")),
        None => (map.default_fs, text),
    };
    let number = rank
        .parse()
        .ok()
        .filter(|number| *number >= 0)
        .ok_or_else(|| refused(Errno::EINVAL, format!("Invalid rank '{rank}'")))?;
    let is_there = map.filesystems.get(&id).is_some_and(|fs| fs.mds_map.in_ranks.contains(&MdsRank(number)));
    match is_there {
        true => Ok((id, MdsRank(number))),
        false => Err(refused(Errno::ENOENT, format!("Rank '{rank}' not found"))),
    }
}

/// Finds a daemon by its role if a daemon holds that role, otherwise by global ID or name.
pub(super) fn find_daemon<'a>(map: &'a FsMap, text: &str) -> Option<&'a MdsInfo> {
    let by_role =
        parse_role(map, text).ok().and_then(|(id, rank)| map.filesystems.get(&id)?.mds_map.holder(rank));
    by_role.or_else(|| match text.parse() {
        Ok(gid) => map.daemon(Gid(gid)),
        Err(_) => map.daemons().find(|info| info.name == text),
    })
}

pub(super) fn daemon_not_found(text: &str) -> String {
    match text.parse::<u64>() {
        Ok(_) => String::new(),
        Err(_) => format!("MDS named '{text}' does not exist, or is not up"),
    }
}

/// Whether any of these daemons reports slow journal trimming or an oversized cache, which makes a failover slow.
/// Reef (18) looks at the daemons of the whole cluster instead.
fn has_slow_failover_warning<'a>(round: &Round<'_>, mut daemons: impl Iterator<Item = &'a MdsInfo>) -> bool {
    const BEHIND: [MdsMetricKind; 2] = [MdsMetricKind::TRIM, MdsMetricKind::CACHE_OVERSIZED];
    let is_behind = |info: &MdsInfo| {
        let told = round.next.fs.health.get(&info.gid).or_else(|| round.view.maps.fs.health.get(&info.gid));
        told.is_some_and(|told| told.metrics.iter().any(|metric| BEHIND.contains(&metric.kind)))
    };
    match round.identity.release {
        Release::Pacific | Release::Quincy => false,
        Release::Reef => current(round).daemons().any(is_behind),
        Release::Squid | Release::Tentacle => daemons.any(is_behind),
    }
}
