//! Repairs a monitor that does not run and was built from an older spec. A bad image or bad limits may be the
//! cause, and Kubernetes never replaces such a pod. The template is updated first, and then the pod is deleted.

use moncluster_api::MemberName;

use crate::action::{Action, Role};
use crate::danger::{self, Danger};
use crate::planner::{Planner, target};
use crate::view::{View, is_running};

/// Returns the next action that brings this monitor up to date. A running pod is left alone.
pub(crate) fn update_if_not_running(p: &Planner<'_>, name: &MemberName) -> Option<Action> {
    let seen = p.view.observation;
    let set = seen.stateful_sets.get(name).filter(|set| !set.deleting)?;
    if set.revision != set.revision_wanted || !set.is_intact() {
        // A voter has a store, and must never create another.
        let role = if p.view.is_voter(name) { Role::Voter } else { set.role };
        return p.stateful_set(name, role);
    }
    let pod = seen.pods.get(name).filter(|pod| pod.revision != set.revision_wanted && !pod.deleting)?;
    let idle = pod.unschedulable || pod.node.is_some() && !is_running(pod);
    let target = target(&pod.uid, &pod.resource_version);
    let holds_claim = danger::find(&p.view, name) == Some(Danger::ClaimDeleted);
    (idle && !holds_claim).then(|| Action::DeletePod { member: name.clone(), target })
}

/// Returns evidence that a monitor fails to start, as opposed to starting slowly.
pub(crate) fn start_failure(view: &View<'_>, name: &MemberName) -> Option<String> {
    if view.answer(name).is_some() {
        return None;
    }
    let Some(pod) = view.observation.pods.get(name) else {
        view.observation.stateful_sets.get(name)?;
        // The API server's message about a pod names it.
        let pod = view.cluster.names().pod(name);
        let refusal = view.observation.refusals.iter().find(|refusal| refusal.message.contains(&pod))?;
        return Some(refusal.message.clone());
    };
    let exited = pod.exit_code.map(|code| format!("its monitor exited with code {code}"));
    pod.start_error.clone().or(exited).filter(|_| !pod.deleting)
}

/// Returns the scheduler's message if a member's pod is unschedulable.
pub(crate) fn scheduling_failure<'a>(view: &View<'a>, name: &MemberName) -> Option<&'a str> {
    let pod = view.observation.pods.get(name).filter(|pod| pod.unschedulable)?;
    Some(pod.unschedulable_why.as_deref().unwrap_or("it cannot be scheduled"))
}

/// Returns whether a member's pod, or its StatefulSet while there is no pod, is built from the settings in effect.
pub(crate) fn is_current(view: &View<'_>, name: &MemberName) -> bool {
    view.observation.stateful_sets.get(name).is_some_and(|set| {
        *view.observation.pods.get(name).map_or(&set.revision, |pod| &pod.revision) == set.revision_wanted
    })
}
