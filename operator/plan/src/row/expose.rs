//! `Row::Expose`: `network.expose` was set or removed after a member got its address. The address is the member's
//! identity, so the member is replaced. Clients learn each new address from the monmap.

use moncluster_api::{MemberName, OperationKind, QuorumState};

use super::backoff;
use super::replace::NEW_MEMBER_TIMEOUT;
use crate::decision::{Reason, Row};
use crate::operation::EXPOSE;
use crate::placement;
use crate::planner::{Choice, Planner, Start};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    if p.view.state != QuorumState::Full || p.view.cluster.is_fallback() {
        return None;
    }
    let name = next(p)?;
    // The administrator requested these replacements, so they do not count against the hourly limit.
    if backoff::active_backoff(p).is_some() || !p.can_begin() {
        return None;
    }
    if !placement::has_spare(&p.view) {
        let advice = placement::advice(&p.view);
        let text = format!("mon.{name} must be replaced, as network.expose has changed: {advice}");
        p.block(Reason::NoSpareNode, Some(&name), text);
        return None;
    }
    let newcomer = p.allocate_member();
    let text = format!("replacing mon.{name} with mon.{newcomer}: network.expose has changed");
    p.emit_event(Reason::ReplaceStarted, Some(&name), text);
    let start = Start {
        kind: OperationKind::Replace,
        target: name,
        replacement: Some(newcomer),
        reason: EXPOSE,
        timeout: NEW_MEMBER_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::Expose, start))
}

/// Returns the next member with the wrong type of address, the leader last.
fn next(p: &Planner<'_>) -> Option<MemberName> {
    let view = &p.view;
    let wrong = view.voters.iter().filter(|name| !view.is_exposed_as_wanted(name));
    wrong.min_by_key(|name| view.leader() == Some(*name)).cloned()
}
