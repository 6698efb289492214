//! `Row::Replace` and `Row::NoSpareNode`: a member has been out for longer than the timeout for its cause. Members
//! are replaced one at a time, the most certain failure first.

use std::time::Duration;

use moncluster_api::{MemberName, OperationKind, OutageCause};

use super::backoff;
use crate::cause::is_overdue;
use crate::decision::{Reason, Row};
use crate::placement;
use crate::planner::{Choice, Planner, Start};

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
    if !placement::has_place(&p.view, &name) {
        let advice = placement::advice_for(&p.view, &name);
        let text = format!("mon.{name} is due for replacement ({cause}): {advice}");
        p.block(Reason::NoSpareNode, Some(&name), text);
        // A monitor that runs and does not join may only need the corrected spec.
        let runs = matches!(cause, OutageCause::Partitioned | OutageCause::Electing);
        let restart = runs.then(|| super::restart::decide(p)).flatten();
        return restart.or_else(|| Some(p.idle(Row::NoSpareNode)));
    }
    if has_failed_on_own_node(p, &name) && !placement::has_spare(&p.view) {
        let text = format!(
            "mon.{name} is due for replacement ({cause}), and {OWN_NODE_FAILURES_MAX} attempts on its own node have \
             failed: repair that node and run kubectl moncluster replace {name}, or add a node"
        );
        p.block(Reason::ReplacementsFailing, Some(&name), text);
        return None;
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

/// Returns whether only a request may replace this member on its own node again.
pub(crate) fn has_failed_on_own_node(p: &Planner<'_>, name: &MemberName) -> bool {
    p.status.member(name).and_then(|it| it.failed_replacements).is_some_and(|it| it >= OWN_NODE_FAILURES_MAX)
}

/// Returns the member whose timeout has expired. Among several: the most certain failure, then the longest outage.
pub(crate) fn next_to_replace(p: &Planner<'_>) -> Option<(MemberName, OutageCause)> {
    let due = p.status.members.iter().filter(|member| is_overdue(&p.view, member));
    let due = due.filter_map(|member| Some((member.out_cause?, member.out_since?, member.name.clone())));
    due.min().map(|(cause, _, name)| (name, cause))
}

/// Timeout for a new member to catch up. It is extended while the store sync makes progress.
pub(super) const NEW_MEMBER_TIMEOUT: Duration = Duration::from_secs(900);

const OWN_NODE_FAILURES_MAX: u32 = 3;
