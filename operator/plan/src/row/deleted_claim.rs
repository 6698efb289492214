//! `Row::DeletedClaim`: the PVC of a member in quorum is Terminating, or its files were deleted. Neither can be undone. Such
//! members are replaced one at a time, the leader last.

use moncluster_api::{MemberName, OperationKind, QuorumState};

use super::backoff;
use super::replace::NEW_MEMBER_TIMEOUT;
use crate::danger;
use crate::decision::{Reason, Row};
use crate::placement;
use crate::planner::{Choice, Planner, Start};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let view = &p.view;
    view.map?;
    let has_place = |name: &MemberName| placement::has_place(view, name);
    let due = view.voters.iter().filter_map(|name| Some((name, danger::find(view, name)?.deletion()?)));
    let (name, (reason, cause)) =
        due.min_by_key(|(name, _)| (!has_place(name), view.leader() == Some(*name)))?;
    let name = name.clone();
    // The hourly limit does not apply, so that it is left for the members that fail meanwhile.
    if view.state != QuorumState::Full || backoff::active_backoff(p).is_some() || !p.can_begin() {
        return None;
    }
    if !has_place(&name) {
        let advice = placement::advice_for(view, &name);
        let text = format!("mon.{name} keeps running until it can be replaced ({cause}): {advice}");
        p.block(Reason::NoSpareNode, Some(&name), text);
        return None;
    }
    let newcomer = p.allocate_member();
    let text = format!("replacing mon.{name} with mon.{newcomer}: {cause}");
    p.emit_event(Reason::ReplaceStarted, Some(&name), text);
    let start = Start {
        kind: OperationKind::Replace,
        target: name,
        replacement: Some(newcomer),
        reason,
        timeout: NEW_MEMBER_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::DeletedClaim, start))
}
