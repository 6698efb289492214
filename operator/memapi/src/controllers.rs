//! The built-in Kubernetes controllers, as far as monitors need them.

mod kubelet;
mod load_balancers;
mod nodes;
mod scheduler;
mod stateful_sets;
mod volumes;

use std::collections::BTreeSet;

use serde_json::Value;

use crate::object::{array, is_deleted, text, uid};
use crate::server;
use crate::world::State;

/// Runs each controller once.
pub(crate) fn step(state: &mut State) {
    collect_garbage(state);
    nodes::step(state);
    stateful_sets::step(state);
    scheduler::step(state);
    volumes::step(state);
    load_balancers::step(state);
    kubelet::step(state);
    server::update_pdb_status(state);
}

/// Deletes objects whose owners no longer exist.
fn collect_garbage(state: &mut State) {
    let present: BTreeSet<String> = state.store.all().map(|(_, _, object)| uid(object).to_owned()).collect();
    let is_orphan = |object: &Value| {
        let owners = array(object, "/metadata/ownerReferences");
        !owners.is_empty() && owners.iter().all(|owner| !present.contains(text(owner, "/uid")))
    };
    let orphans: Vec<_> = state
        .store
        .all()
        .filter(|(_, _, object)| is_orphan(object) && !is_deleted(object))
        .map(|(key, kind, _)| (key.clone(), kind))
        .collect();
    for (key, kind) in orphans {
        // It may already have been deleted.
        let _ = state.store.delete(kind, &key, &Value::Null);
    }
}
