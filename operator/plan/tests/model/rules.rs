//! Invariants of every step, numbered as in docs/internals/operator.md, "Invariants".

use std::time::Duration;

use moncluster_api::{ConditionStatus, MemberName, OperationKind};
use moncluster_plan::{Action, Decision, Verb, plan};

use crate::edit::Edit;
use crate::observe::{cluster, edit_in_effect, observe};
use crate::world::World;

/// Checks one decision and its effect.
pub(crate) fn check(before: &World, decision: &Decision, after: &World) {
    let Some(action) = &decision.action else { return };
    let context = || format!("row {:?}: {action:?}\nbefore: {before:#?}", decision.row);
    let voters = |world: &World| world.map.as_ref().map_or(0, |map| map.voters.len());
    let votes = |name: &_| before.map.as_ref().is_some_and(|map| map.voters.contains_key(name));
    let operation = decision.status.operation.as_ref();

    if decision.status.hibernated_since.is_some() {
        assert!(before.hibernate && matches!(action, Action::DeleteStatefulSet { .. }), "{}", context());
        return;
    }
    // I4: the operator never takes the quorum below a majority. One or two monitors have no slack, so a requested
    // restart is an outage.
    let is_requested_outage =
        operation.is_some_and(|o| o.kind == OperationKind::Restart) && voters(before) <= 2;
    if before.has_quorum() && !is_requested_outage {
        assert!(after.has_quorum(), "the operator caused a loss of quorum: {}", context());
    }
    if let Action::Monitor(call) = action {
        // I1, I3.
        assert!(before.has_quorum(), "{}", context());
        assert_eq!(Some(call.expected_epoch), before.map.as_ref().map(|map| map.epoch), "{}", context());
        assert!(!call.operation_id.is_empty(), "{}", context());
        // I2: one epoch at most.
        let epochs = |world: &World| world.map.as_ref().map_or(0, |map| map.epoch);
        assert!(epochs(after) - epochs(before) <= 1, "{}", context());
        // I4: fault tolerance is reduced only if the spec requests fewer than three monitors.
        let slack = |world: &World| world.live().len() as i64 - (voters(world) as i64 / 2 + 1);
        let shrinks = matches!(call.verb, Verb::Remove { .. }) && after.replicas < 3;
        let grows_from_few = matches!(call.verb, Verb::Add { .. }) && voters(before) < 3;
        if call.verb.changes_monmap() && !shrinks && !grows_from_few {
            assert!(slack(after) >= slack(before).min(1), "slack is given up: {}", context());
        }
        // I5: a member that gets a vote has a synchronized store.
        if let Verb::Add { name, .. } | Verb::Replace { learner: name, .. } = &call.verb {
            assert!(before.runs(name), "{}", context());
        }
    }
    match action {
        // I8.
        Action::DeleteClaim { member, .. } => {
            let due = before.claims[member].retired_until.is_some_and(|until| until <= before.now);
            assert!(!votes(member) && due && before.all_in_quorum(), "{}", context());
        }
        Action::RetireClaim { member, .. } => assert!(!votes(member), "{}", context()),
        // I7, except for a member that does not run, and whose node is the only one available.
        Action::DeleteStatefulSet { member, .. } => {
            assert!(!votes(member) || !before.runs(member), "{}", context());
        }
        Action::DeletePod { member, .. } | Action::EvictPod { member, .. } => {
            assert!(operation.is_some() || !before.runs(member), "{}", context());
            // I13: a monitor that runs is stopped only if the placement lets it return.
            let home = before.claims.get(member).and_then(|claim| claim.node.as_ref());
            let returns = home.is_none_or(|home| before.sets[member].revision.1.allows(home));
            assert!(returns || !before.runs(member), "{}", context());
        }
        // I6: the model itself rejects a second PVC of the same name. I9: a store is created only if there is no
        // cluster.
        Action::CreateClaim { member, .. } => assert!(!votes(member), "{}", context()),
        Action::ApplyService { .. }
        | Action::DeleteService { .. }
        | Action::ApplyStatefulSet { .. }
        | Action::ShrinkMonmap { .. }
        | Action::CheckStore { .. }
        | Action::CreateBackupPod { .. }
        | Action::DeleteBackupPod { .. }
        | Action::AddFinalizer
        | Action::RemoveFinalizer
        | Action::ApplySupport { .. }
        | Action::DeleteSupport { .. }
        | Action::ProtectClaim { .. }
        | Action::ReaddressClaim { .. }
        | Action::ResizeClaim { .. }
        | Action::SetMsgr1 { .. }
        | Action::RecordFences { .. }
        | Action::SetFence { .. }
        | Action::RotateAdminKey { .. }
        | Action::Monitor(_) => {}
    }
}

/// Returns a voter whose node or volume is lost, although the quorum, a spare node and the breaker allow its
/// replacement.
pub(crate) fn neglected(world: &World) -> Option<MemberName> {
    let map = world.map.as_ref().filter(|_| world.has_quorum())?;
    let healing = &world.status.healing;
    let lately = |at| world.now.since(at) < Duration::from_secs(3600);
    let replaced = healing.replacements.iter().filter(|done| lately(done.time)).count();
    if replaced >= 3 || healing.backoff_until.is_some_and(|until| world.now < until) {
        return None;
    }
    let homes: Vec<_> = map.voters.keys().filter_map(|name| world.claims.get(name)?.node.as_ref()).collect();
    let is_spare = |(name, node): (&String, &crate::world::Node)| node.alive && !homes.contains(&name);
    if !world.nodes.iter().any(is_spare) {
        return None;
    }
    let is_lost = |name: &&MemberName| {
        let claim = world.claims.get(*name).filter(|claim| !claim.lost);
        claim.is_none_or(|claim| claim.node.as_ref().is_some_and(|node| !world.nodes.contains_key(node)))
    };
    map.voters.keys().find(is_lost).cloned()
}

/// I13: returns a voter that is down because of an edit that is no longer in effect, or for which no timeout runs.
pub(crate) fn stranded(world: &World) -> Option<MemberName> {
    let map = world.map.as_ref().filter(|_| world.has_quorum())?;
    let is_timed = world.status.rollout.failing_since.is_some();
    let is_stranded = |name: &&MemberName| {
        let home = world.claims.get(*name).filter(|claim| !claim.lost).and_then(|claim| claim.node.as_ref());
        let is_up = home.and_then(|home| world.nodes.get(home)).is_some_and(|node| node.alive);
        let edit = world.pods.get(*name).map_or(Edit::None, |pod| pod.revision.1);
        is_up && !world.runs(name) && edit != Edit::None && (edit != edit_in_effect(world) || !is_timed)
    };
    map.voters.keys().find(is_stranded).cloned()
}

/// Checks that at a fixed point a working edit has reached every member, and a failing one is reported.
pub(crate) fn check_rollout(world: &World) {
    let works = matches!(world.edit, Edit::None | Edit::WithoutN2 | Edit::OtherClass);
    let ready = plan(&cluster(world), &observe(world)).status.condition("Ready").unwrap().status;
    let follows = |name: &MemberName| {
        world.pods[name].revision.1 == world.edit.of_pod()
            && world.claims[name].edit.of_class() == world.edit.of_class()
    };
    let is_applied = world.live().iter().all(follows) && world.edit.binds();
    assert_eq!(ready == ConditionStatus::True, is_applied, "{world:#?}");
    let allowed = world.nodes.iter().filter(|(name, node)| node.alive && world.edit.allows(name)).count();
    assert!(is_applied || !works || allowed <= world.replicas as usize, "not rolled out: {world:#?}");
}
