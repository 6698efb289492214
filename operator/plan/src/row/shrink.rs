//! `Row::Shrink`: there are too many voters. One is removed: a member that is out of quorum first, then one whose
//! store is in danger, then one that shares a failure domain, then the youngest that does not lead.

use std::time::Duration;

use moncluster_api::{MemberName, OperationKind};

use crate::decision::{Reason, Row};
use crate::planner::{Choice, Planner, Start};
use crate::report::is_managed;
use crate::view::slack;
use crate::{danger, placement};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    let size = p.view.voters.len();
    if p.view.replicas() <= p.view.cluster.replicas() || size <= 1 || !p.can_begin() {
        return None;
    }
    // `Row::UnknownMember` removes unmanaged monitors first, as soon as that is safe.
    if p.view.voters.iter().any(|name| !is_managed(&p.view, name) && !p.view.is_external(name)) {
        return None;
    }
    let name = pick(p)?;
    let live = p.view.in_quorum.iter().filter(|voter| **voter != name).count();
    // If another member is out of quorum, too, that one is healed first.
    if !p.view.others_in_quorum(&name) || slack(live, size - 1) < 0 {
        return None;
    }
    let text =
        format!("removing mon.{name}: {} members, {} wanted", p.view.replicas(), p.view.cluster.replicas());
    p.emit_event(Reason::ScaleStarted, Some(&name), text);
    let start = Start {
        kind: OperationKind::Remove,
        target: name,
        replacement: None,
        reason: "Scale",
        timeout: REMOVE_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::Shrink, start))
}

fn pick(p: &Planner<'_>) -> Option<MemberName> {
    let view = &p.view;
    let own = || view.voters.iter().filter(|name| !view.is_external(name));
    if let Some(out) = own().find(|name| !view.in_quorum.contains(name)) {
        return Some(out.clone());
    }
    if let Some(endangered) = own().find(|name| danger::find(view, name).is_some()) {
        return Some(endangered.clone());
    }
    if let Some(crowded) = placement::crowded(view) {
        return Some(crowded);
    }
    let leader = view.leader();
    let young = |name: &&MemberName| (leader != Some(*name), name.index(), (*name).clone());
    own().max_by_key(young).cloned()
}

const REMOVE_TIMEOUT: Duration = Duration::from_secs(120);
