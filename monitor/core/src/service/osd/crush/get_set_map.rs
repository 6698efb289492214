//! `osd getcrushmap` and `osd setcrushmap`.

use mon_osdmap::crush::{CrushMap, RuleType};
use mon_osdmap::pool::PoolType;
use mon_types::encode::{Decode, DecodeError};
use mon_types::id::Version;
use mon_types::release::Release;

use super::{check_client_compat, check_new_names};
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read, write};
use crate::service::osd::epoch::pending::{changed, set_crush};
use crate::service::osd::epoch::share;
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    read("osd getcrushmap", "write the binary CRUSH map, for crushtool", get).xml(Xml::Plain),
    write("osd setcrushmap", "install a compiled CRUSH map given with -i", set),
];

/// The limit on a rule's tries. Ceph's own rules need hundreds, or thousands with the oldest tunables.
const TRIES_MAX: u64 = 1 << 20;

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let epoch = call.arguments.int("epoch").filter(|epoch| *epoch != 0);
    let map = match epoch {
        None => Some(read.maps.osd.map.clone()),
        Some(epoch) => match u64::try_from(epoch) {
            Ok(epoch) => share::map_at(&read.view, Version(epoch))?,
            Err(_) => None,
        },
    };
    let map = map.ok_or_else(|| {
        Failure::refused(Errno::ENOENT, format!("there is no map for epoch {}", epoch.unwrap_or_default()))
    })?;
    let features = read.quorum.map_or(read.identity.features, |quorum| quorum.features);
    Ok(CommandReply::output(map.crush.to_bytes(features)).with_message(map.crush_version.to_string()))
}

pub(super) fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let crush = CrushMap::from_bytes(&call.input).map_err(|error| {
        let why = match error {
            DecodeError::Invalid { .. } if call.input.len() >= 4 => {
                "bad magic number: Malformed input [buffer:3]".into()
            }
            DecodeError::Invalid { .. } => error.to_string(),
            _ if call.input.is_empty() => "End of buffer [buffer:2]".into(),
            _ => error.to_string(),
        };
        // Pacific omits the error code.
        let why = match round.identity.release {
            Release::Pacific => why.split(" [buffer:").next().unwrap_or_default().to_owned(),
            _ => why,
        };
        Failure::refused(Errno::EINVAL, format!("Failed to parse crushmap: {why}"))
    })?;
    // `prior_version` is compared with the committed map, which an edit earlier in this round is about to replace.
    if round.next.osd.crush.is_some() {
        return Ok(Prepared::NextRound);
    }
    let version = round.osdmap().crush_version;
    if let Some(prior) = call.arguments.int("prior_version") {
        if prior == i64::from(version) - 1 && *round.next_crush() == crush {
            // A resent request whose reply was lost.
            return Ok(Prepared::unchanged(CommandReply::done(version.to_string())));
        }
        if prior != i64::from(version) {
            let text = format!("prior_version {prior} != crush version {version}");
            return Err(Failure::refused(Errno::EPERM, text));
        }
    }
    check_installable(round, &crush)?;
    set_crush(round, crush);
    Ok(changed(round, (version + 1).to_string()))
}

/// Rejects a whole CRUSH map that does not suit the pending pools, the monitors or the clients.
pub(in crate::service::osd) fn check_installable(
    round: &mut Round<'_>,
    crush: &CrushMap,
) -> Result<(), Failure> {
    check_pools(round, crush)?;
    if crush.tries_max() > TRIES_MAX {
        let text = format!(
            "a rule of this CRUSH map allows {} tries per OSD, which would stall monitors and OSDs: \
             check the map's tunables and the tries set by its rules",
            crush.tries_max()
        );
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    check_new_names(round, crush)?;
    check_client_compat(round, crush)
}

/// Rejects a map in which a pool's rule is missing or does not suit the pool.
fn check_pools(round: &mut Round<'_>, crush: &CrushMap) -> Result<(), Failure> {
    let checks_sizes = round.identity.release == Release::Pacific;
    for (id, pool) in round.next_osdmap().pools() {
        let number = pool.crush_rule;
        let suitable = match pool.kind {
            PoolType::Replicated => [RuleType::REPLICATED, RuleType::MSR_FIRSTN],
            PoolType::Erasure => [RuleType::ERASURE, RuleType::MSR_INDEP],
        };
        let text = match crush.rule(number.into()) {
            None => format!("pool {id} references crush_rule {number} but it is not present"),
            Some(rule) if !suitable.contains(&rule.rule_type) => {
                format!("pool {id} type does not match rule {number}")
            }
            Some(rule) if checks_sizes && !(rule.min_size..=rule.max_size).contains(&pool.size) => format!(
                "pool {id} size {} does not fall within rule {number} min_size {} and max_size {}",
                pool.size, rule.min_size, rule.max_size
            ),
            Some(_) => continue,
        };
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    Ok(())
}
