//! `Row::Grow`: there are too few voters, and all of them are in quorum. One is added.

use moncluster_api::{OperationKind, QuorumState};

use super::backoff;
use super::replace::NEW_MEMBER_TIMEOUT;
use crate::decision::{Reason, Row};
use crate::placement;
use crate::planner::{Choice, Planner, Start};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    let wanted = p.view.cluster.replicas();
    if p.view.state != QuorumState::Full || p.view.replicas() >= wanted {
        return None;
    }
    if let Some(why) = backoff::active_backoff(p) {
        p.block(Reason::HealingSuspended, None, format!("one more monitor is wanted, and {why}"));
        return None;
    }
    if !placement::has_spare(&p.view) {
        let text = format!("one more monitor is wanted: {}", placement::advice(&p.view));
        p.block(Reason::NoSpareNode, None, text);
        return None;
    }
    if !p.can_begin() {
        return Some(p.idle(Row::Grow));
    }
    let name = p.allocate_member();
    let text = format!("adding mon.{name}: {} members, {wanted} wanted", p.view.replicas());
    p.emit_event(Reason::ScaleStarted, Some(&name), text);
    let start = Start {
        kind: OperationKind::Add,
        target: name,
        replacement: None,
        reason: "Scale",
        timeout: NEW_MEMBER_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::Grow, start))
}
