//! `ceph health mute`.

use mon_options::value::timespan;
use mon_types::health::{HealthCheckMap, HealthMute, HealthMutes};
use mon_types::time::UTime;

use super::{Pending, check};
use crate::command::timestamp;
use crate::effect::CommandReply;
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, View};

pub(super) fn unmute(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let mut pending = Pending::of(round);
    match call.arguments.text("code") {
        Some(code) => drop(pending.mutes.0.remove(code)),
        None => pending.mutes.0.clear(),
    }
    Ok(stage_mutes(round, pending))
}

pub(super) fn mute(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let mut pending = Pending::of(round);
    let code = call.arguments.text("code").unwrap_or_default();
    if code.is_empty() {
        return Err(Failure::refused(Errno::EINVAL, "must specify an alert code to mute"));
    }
    let sticky = call.arguments.switch("sticky");
    let ttl = match call.arguments.text("ttl").map(timespan) {
        None => UTime::default(),
        Some(Ok(ttl)) if ttl.is_zero() => return Err(Failure::refused(Errno::EINVAL, "invalid duration: 0")),
        Some(Ok(ttl)) => UTime::from_duration(round.now.wall.to_duration().saturating_add(ttl)),
        Some(Err(error)) => {
            return Err(Failure::refused(Errno::EINVAL, format!("invalid duration: {error}")));
        }
    };
    let checks = check::merge(round.monmap(), &pending.quorum, &pending.leader, &pending.services);
    let check = checks.0.get(code);
    if check.is_none() && !sticky {
        let text = format!("health alert {code} is not currently raised: add --sticky to mute it anyway");
        return Err(Failure::refused(Errno::ENOENT, text));
    }
    let check = check.filter(|_| !sticky);
    let (summary, count) = check.map(|check| (check.summary.clone(), check.count)).unwrap_or_default();
    pending.mutes.0.insert(code.into(), HealthMute { code: code.into(), ttl, sticky, summary, count });
    Ok(stage_mutes(round, pending))
}

fn stage_mutes(round: &mut Round<'_>, pending: Pending) -> Prepared {
    if pending.mutes == Pending::of(round).mutes {
        return Prepared::unchanged(CommandReply::default());
    }
    round.next.health = Some(pending);
    Prepared::changed(CommandReply::default())
}

/// Removes expired mutes, and non-sticky mutes whose check has cleared or worsened. Returns a cluster log line for
/// each. A check without a count has worsened when its summary changes. When the count of a muted check falls, the
/// limit falls with it, so that the check reappears when it worsens again. Ceph does the same.
pub(super) fn expire(mutes: &mut HealthMutes, checks: &HealthCheckMap, view: &View<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    mutes.0.retain(|code, mute| {
        let reason = match checks.0.get(code) {
            _ if !mute.ttl.is_zero() && mute.ttl <= view.now.wall && !view.is_expiry_held(mute.ttl) => {
                format!("passed TTL {}", timestamp::text(mute.ttl))
            }
            _ if mute.sticky => return true,
            None => "health alert cleared".to_owned(),
            Some(check) if mute.count == 0 && check.summary != mute.summary => "summary changed".to_owned(),
            Some(check) if mute.count != 0 && check.count > mute.count => {
                format!("count increased from {} to {}", mute.count, check.count)
            }
            Some(check) => {
                mute.count = mute.count.min(check.count);
                return true;
            }
        };
        lines.push(format!("Health alert mute {code} cleared ({reason})"));
        false
    });
    lines
}
