//! `Row::UnknownMember`: a voter has no objects of this MonCluster. Unless `spec.externalMembers` lists it, it is
//! removed as soon as the quorum can do without it, because the operator could not heal it.

use std::time::Duration;

use moncluster_api::OperationKind;

use crate::decision::{Reason, Row};
use crate::planner::{Choice, Planner, Start};
use crate::report::is_managed;
use crate::view::slack;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    let name =
        p.view.voters.iter().find(|name| !is_managed(&p.view, name) && !p.view.is_external(name))?.clone();
    // A typo in the list must not cost a vote: the operator could not add the monitor again.
    if let Some(listed) = p.view.missing_external() {
        let text = format!(
            "mon.{name} votes and is not in spec.externalMembers; it is kept because {listed} there may be a typo"
        );
        p.block(Reason::UnknownMember, Some(&name), text);
        return None;
    }
    let size = p.view.voters.len();
    let live = p.view.in_quorum.iter().filter(|voter| **voter != name).count();
    if size <= 1 || slack(live, size - 1) < 1 || !p.can_begin() {
        let text = format!(
            "mon.{name} votes but does not belong to this MonCluster; it can be removed once all other members are in quorum"
        );
        p.block(Reason::UnknownMember, Some(&name), text);
        return None;
    }
    p.emit_event(
        Reason::UnknownMember,
        Some(&name),
        format!("mon.{name} votes but does not belong to this MonCluster: removing it"),
    );
    let start = Start {
        kind: OperationKind::Remove,
        target: name,
        replacement: None,
        reason: UNKNOWN,
        timeout: REMOVE_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::UnknownMember, start))
}

/// The reason of operations that remove an unknown member.
pub(crate) const UNKNOWN: &str = "UnknownMember";

const REMOVE_TIMEOUT: Duration = Duration::from_secs(120);
