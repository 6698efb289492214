//! `Row::Replace` and `Row::NoSpareNode`: a member has been out for longer than the timeout for its cause. Members
//! are replaced one at a time, the most certain failure first.

use std::time::Duration;

use moncluster_api::{MemberName, OperationKind, OutageCause};

use super::backoff;
use crate::cause::{is_volume_failure, replace_timeout};
use crate::decision::{Reason, Row};
use crate::placement;
use crate::planner::{Choice, Planner, Start};
use crate::view::View;

pub(crate) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    let (name, cause) = next_to_replace(p)?;
    begin(p, name, cause)
}

/// Starts a replacement, or reports what blocks it.
pub(super) fn begin(p: &mut Planner<'_>, name: MemberName, cause: OutageCause) -> Option<Choice> {
    if let Some(why) = backoff::healing_blocker(p) {
        let text = format!("mon.{name} is due for replacement ({cause}), and {why}");
        p.block(Reason::CircuitOpen, Some(&name), text);
        return None;
    }
    if !has_place(&p.view, &name, cause) {
        let advice = placement::advice(&p.view);
        let text = format!("mon.{name} is due for replacement ({cause}): {advice}");
        p.block(Reason::NoSpareNode, Some(&name), text);
        // A monitor that runs and does not join may only need the corrected spec.
        let runs = matches!(cause, OutageCause::Partitioned | OutageCause::Electing);
        let restart = runs.then(|| super::restart::decide(p)).flatten();
        return restart.or_else(|| Some(p.idle(Row::NoSpareNode)));
    }
    if !p.can_begin() {
        return Some(p.idle(Row::Replace));
    }
    let reason = cause.to_string();
    p.count_replacement(&name, &reason);
    let newcomer = p.allocate_member();
    let text = format!("replacing mon.{name} with mon.{newcomer}: {cause}");
    p.emit_event(Reason::ReplaceStarted, Some(&name), text);
    let start = Start {
        kind: OperationKind::Replace,
        target: name,
        replacement: Some(newcomer),
        reason: &reason,
        timeout: NEW_MEMBER_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::Replace, start))
}

/// Returns whether a node could host the replacement: a spare one, or the member's own if only its volume is lost.
pub(super) fn has_place(view: &View<'_>, name: &MemberName, cause: OutageCause) -> bool {
    placement::has_spare(view) || is_volume_failure(cause) && placement::own_node_is_usable(view, name)
}

/// Returns the member whose timeout has expired. Among several: the most certain failure, then the longest outage.
pub(crate) fn next_to_replace(p: &Planner<'_>) -> Option<(MemberName, OutageCause)> {
    let due = p.status.members.iter().filter_map(|member| {
        let (since, cause) = (member.out_since?, member.out_cause?);
        let timeout = replace_timeout(&p.view, &member.name, cause)?;
        (p.now().since(since) >= timeout).then_some((cause, since, member.name.clone()))
    });
    due.min().map(|(cause, _, name)| (name, cause))
}

/// Timeout for a new member to catch up. It is extended while the store sync makes progress.
pub(super) const NEW_MEMBER_TIMEOUT: Duration = Duration::from_secs(900);
