//! Invariants that the operator must never violate, checked before and after each of its calls.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::kind::{CLUSTERS, PODS, PVCS, RECOVERIES, STATEFUL_SETS};
use crate::object::{Key, array, is_deleted, label, text, uid};
use crate::quorum::EXTERNAL;
use crate::store::Store;
use crate::world::State;

/// The state of the quorum, assuming that nothing else happens.
#[derive(Debug, Clone, Default)]
pub(crate) struct QuorumState {
    voters: Vec<String>,
    epoch: u64,
    /// Voters that keep running and are in quorum or could join at once.
    live: Vec<String>,
    /// PVCs that are not being deleted, by UID, with the monitor whose store they hold.
    claims: BTreeMap<String, String>,
    /// StatefulSets of voters, except those that may give their node to a new member.
    sets: Vec<String>,
    /// Monitors that an administrator has declared lost.
    lost: Vec<String>,
    /// Whether the cluster is being deleted, is gone, or hibernates.
    is_stopping: bool,
}

impl QuorumState {
    pub(crate) fn of(state: &State) -> Self {
        let quorum = &state.quorum;
        let pod_stays = |pod_uid: &str| {
            let pod = state.store.list(PODS).map(|(_, pod)| pod).find(|pod| uid(pod) == pod_uid);
            pod.is_some_and(|pod| {
                let owner = text(pod, "/metadata/ownerReferences/0/uid");
                !is_deleted(pod) && state.store.list(STATEFUL_SETS).any(|(_, set)| uid(set) == owner)
            })
        };
        let misplaced = state.unreachable_voters();
        let live = quorum
            .processes
            .iter()
            .filter(|(pod, process)| {
                quorum.is_voter(&process.name)
                    && (quorum.is_in_quorum(&process.name, pod) || quorum.has_caught_up(process))
                    && match *pod == EXTERNAL {
                        true => !state.dead.contains_key(EXTERNAL),
                        false => state.node_is_up(&process.node) && pod_stays(pod),
                    }
                    && !state.cut_off.contains(&process.node)
                    && !misplaced.contains(&process.name)
            })
            .map(|(_, process)| process.name.clone())
            .collect();
        let claims = state
            .store
            .list(PVCS)
            .filter(|(_, claim)| !is_deleted(claim))
            .filter_map(|(_, claim)| {
                let disk = quorum.disks.get(uid(claim))?;
                Some((uid(claim).to_owned(), disk.name.clone()))
            })
            .collect();
        let sets = state
            .store
            .list(STATEFUL_SETS)
            .filter(|(key, set)| !may_give_up_node(state, key, label(set, "moncluster.io/member")))
            .map(|(_, set)| label(set, "moncluster.io/member").to_owned())
            .filter(|name| quorum.is_voter(name))
            .collect();
        Self {
            voters: quorum.voters.iter().map(|(name, _)| name.clone()).collect(),
            epoch: quorum.epoch,
            live,
            claims,
            sets,
            lost: state
                .store
                .list(RECOVERIES)
                .flat_map(|(_, recovery)| array(recovery, "/spec/lost"))
                .filter_map(|name| name.as_str().map(str::to_owned))
                .collect(),
            is_stopping: state.store.list(CLUSTERS).all(|(_, cluster)| {
                is_deleted(cluster) || !text(cluster, "/status/hibernatedSince").is_empty()
            }),
        }
    }

    fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }
}

/// Returns whether a new member waits for a node, and this one does not run, is replaced on request, or has a PVC that is
/// deleted or in memory.
fn may_give_up_node(state: &State, set: &Key, member: &str) -> bool {
    let name = format!("{}-data", set.name);
    let claim = state.store.get(&Store::key(PVCS, &set.namespace, &name));
    let waits =
        |pod: &Value| label(pod, "moncluster.io/role") == "learner" && text(pod, "/spec/nodeName").is_empty();
    let is_doomed = claim.is_none_or(|claim| is_deleted(claim)) || state.is_in_memory(&set.namespace, &name);
    let runs = state.quorum.processes.values().any(|process| process.name == member);
    let is_requested = state.store.list(CLUSTERS).any(|(_, it)| {
        text(it, "/status/operation/reason") == "Requested" && text(it, "/status/operation/target") == member
    });
    (is_doomed || !runs || is_requested) && state.store.list(PODS).any(|(_, pod)| waits(pod))
}

/// Returns the invariants that one call of the operator violated.
pub(crate) fn check_invariants(before: &QuorumState, after: &QuorumState, call: &str) -> Vec<String> {
    let mut broken = Vec::new();
    let had = before.live.len() >= before.majority() && !before.voters.is_empty();
    // A single monitor cannot be restarted without an interruption.
    let was_alone = before.voters.len() == 1;
    if had && after.live.len() < after.majority() && !was_alone && !before.is_stopping {
        broken.push(format!(
            "{call}: the call lost the quorum: {:?} of {:?} live before, {:?} of {:?} after",
            before.live, before.voters, after.live, after.voters
        ));
    }
    if after.epoch > before.epoch + 1 {
        broken.push(format!("{call}: two epochs in one step"));
    }
    if !before.is_stopping {
        for (claim, name) in &before.claims {
            if !after.claims.contains_key(claim) && after.voters.contains(name) {
                broken.push(format!("{call}: the PVC of voter mon.{name} was deleted"));
            }
        }
        for name in &before.sets {
            if !after.sets.contains(name) && after.voters.contains(name) && !before.lost.contains(name) {
                broken.push(format!("{call}: the StatefulSet of voter mon.{name} was deleted"));
            }
        }
    }
    broken
}
