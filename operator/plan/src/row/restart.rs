//! `Row::Restart`: a pod differs from the spec. One member at a time is restarted: first one that is out of quorum,
//! then peons, the leader last. A member whose new pod would find no node, or whose store is in danger, is left
//! running.

use moncluster_api::{MemberName, OperationKind, QuorumState, UpdateStrategy};

use crate::action::{Action, Role};
use crate::decision::{Reason, Row};
use crate::planner::{Choice, Planner, Start};
use crate::report::is_updated;
use crate::{danger, placement, template};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    let update = *p.view.cluster.update();
    if let Some(action) = update_template(p) {
        return Some(p.act(Row::Restart, action));
    }
    if update.strategy == UpdateStrategy::OnDelete {
        return None;
    }
    let name = pick(p)?;
    let steady = |member: &MemberName| {
        if p.view.is_external(member) {
            return p.view.in_quorum.contains(member);
        }
        let since = p.status.member(member).and_then(|member| member.in_quorum_since);
        since.is_some_and(|since| p.now().since(since) >= update.min_in_quorum.0)
    };
    let others_steady = p.view.voters.iter().all(|voter| *voter == name || steady(voter));
    if !others_steady || !p.can_begin() {
        return None;
    }
    let pod_uid = p.view.observation.pods.get(&name).map(|pod| pod.uid.clone());
    p.emit_event(Reason::RestartStarted, Some(&name), format!("restarting mon.{name} to apply the spec"));
    let start = Start {
        kind: OperationKind::Restart,
        target: name,
        replacement: None,
        reason: "Outdated",
        timeout: update.stall_timeout.0,
        pod_uid,
    };
    Some(p.begin(Row::Restart, start))
}

/// Updates a StatefulSet whose pod the operator does not restart: with `OnDelete`, or after a change was reverted
/// before it reached the pod.
fn update_template(p: &Planner<'_>) -> Option<Action> {
    let view = &p.view;
    let on_delete = view.cluster.update().strategy == UpdateStrategy::OnDelete && !view.cluster.is_fallback();
    view.voters.iter().find_map(|name| {
        view.store(name)?;
        view.observation
            .stateful_sets
            .get(name)
            .filter(|set| set.revision != set.revision_wanted && !set.deleting)?;
        let is_due = is_updated(view, name) || on_delete && !placement::must_move(view, name);
        p.stateful_set(name, Role::Voter).filter(|_| is_due)
    })
}

fn pick(p: &Planner<'_>) -> Option<MemberName> {
    let view = &p.view;
    let outdated: Vec<_> = view
        .voters
        .iter()
        .filter(|name| p.status.member(name).is_some() && view.store(name).is_some())
        .filter(|name| view.observation.stateful_sets.get(*name).is_some_and(|set| !set.deleting))
        // A missing pod needs no restart, and one would hold up its replacement.
        .filter(|name| !template::is_current(view, name) && placement::can_restart(view, name))
        .filter(|name| danger::why_kept(view, name).is_none())
        .collect();
    let broken = outdated.iter().find(|name| !view.in_quorum.contains(**name) && view.others_in_quorum(name));
    if let Some(broken) = broken {
        return Some((*broken).clone());
    }
    // A rollback does not restart working members.
    if view.state != QuorumState::Full || view.cluster.is_fallback() {
        return None;
    }
    let order = |name: &&&MemberName| (view.leader() == Some(**name), name.index(), (**name).clone());
    outdated.iter().min_by_key(order).map(|name| (*name).clone())
}
