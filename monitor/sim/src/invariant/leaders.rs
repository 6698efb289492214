//! An epoch has at most one leader for each monmap, and only the one of the newest monmap can commit anything. A quorum
//! has an even epoch, includes every monitor that claims to be in it, and is a majority of the monmap.
//!
//! Replacing a member changes two at once, so a majority of the old map and one of the new map may have no common
//! member, and each may elect in the same epoch. That does no harm: enough of the remaining members have accepted the
//! new map (see [`majority`](super::majority)) that the leader of the old map finds it in phase 1, and cannot complete
//! it alone.

use std::collections::BTreeMap;

use mon_core::consensus::Role;
use mon_types::id::{Epoch, MapEpoch};

use super::{CheckResult, Disk, Invariant, Subject};
use crate::node::name;

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Leaders {
    first: BTreeMap<(Epoch, MapEpoch), usize>,
    now: BTreeMap<usize, Term>,
}

/// A leader's term.
#[derive(Debug, Clone, Copy)]
struct Term {
    epoch: Epoch,
    map: MapEpoch,
    /// Whether it has completed phase 1 and the values of earlier terms.
    active: bool,
}

impl Invariant for Leaders {
    fn name(&self) -> &'static str {
        "leaders"
    }

    fn exited(&mut self, at: &Subject<'_>, _before: &Disk) -> CheckResult {
        self.now.remove(&at.node);
        Ok(())
    }

    fn after_event(&mut self, at: &Subject<'_>) -> CheckResult {
        self.now.remove(&at.node);
        let Some(consensus) = at.consensus else { return Ok(()) };
        let role = consensus.role();
        if !matches!(role, Role::Leader | Role::Peon) {
            return Ok(());
        }
        let epoch = consensus.epoch();
        if epoch.is_electing() {
            return Err(format!("is {} in the odd epoch {epoch}", role.as_str()));
        }
        let Some(view) = consensus.view() else {
            return Err(format!("is {} of no quorum", role.as_str()));
        };
        let size = consensus.monmap().size();
        if view.epoch == epoch && view.members.len() < size / 2 + 1 {
            return Err(format!(
                "a quorum of {} in epoch {epoch} is no majority of {size}",
                view.members.len()
            ));
        }
        if consensus.rank().is_some_and(|rank| !view.members.contains(&rank)) {
            return Err(format!("is {} of a quorum that does not include it", role.as_str()));
        }
        // In Ceph's elections a vote may be given twice, so this depends on timing.
        if role == Role::Leader && view.all_moncluster {
            let active = consensus.paxos_state() == "active";
            return self.leads(at.node, Term { epoch, map: consensus.monmap().epoch, active });
        }
        Ok(())
    }
}

impl Leaders {
    fn leads(&mut self, node: usize, term: Term) -> CheckResult {
        let Term { epoch, map, .. } = term;
        let first = *self.first.entry((epoch, map)).or_insert(node);
        if first != node {
            return Err(format!("leads epoch {epoch}, which {} led under the same monmap", name(first)));
        }
        for (other, theirs) in self.now.iter().filter(|(_, theirs)| theirs.epoch == epoch) {
            let (old, old_name, new_name) =
                if theirs.map < map { (*theirs, *other, node) } else { (term, node, *other) };
            if old.active {
                let (old, new) = (name(old_name), name(new_name));
                return Err(format!("{old} leads epoch {epoch}, as {new} does by a newer monmap"));
            }
        }
        self.now.insert(node, term);
        Ok(())
    }
}
