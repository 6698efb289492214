//! A monitor that does not run and was made from an older spec: a bad image or bad limits may be the very reason, and
//! Kubernetes never replaces such a pod by itself. The template is put right first, then the pod goes.

use moncluster_api::MemberName;

use crate::action::{Action, Role};
use crate::planner::{Planner, target};
use crate::view::is_running;

/// What the next start of this monitor still needs. A pod that runs is left alone.
pub(crate) fn renew(p: &Planner<'_>, name: &MemberName) -> Option<Action> {
    let seen = p.view.seen;
    let set = seen.stateful_sets.get(name).filter(|set| !set.deleting)?;
    if set.revision != set.revision_wanted || !set.is_whole() {
        // A voter has a store, and must never make another.
        let role = if p.view.is_voter(name) { Role::Voter } else { set.role };
        return p.stateful_set(name, role);
    }
    let pod = seen.pods.get(name).filter(|pod| pod.revision != set.revision_wanted && !pod.deleting)?;
    let idle = pod.unschedulable || pod.node.is_some() && !is_running(pod);
    let target = target(&pod.uid, &pod.resource_version);
    idle.then(|| Action::DeletePod { member: name.clone(), target })
}
