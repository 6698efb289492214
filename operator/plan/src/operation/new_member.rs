//! Creates a new member, waits for its store sync, and rolls this back if necessary.

use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;

use moncluster_api::{MemberName, Moment, Operation, OutageCause, Step};

use crate::action::{Action, Role, Verb};
use crate::cause::cause;
use crate::danger::{self, Danger};
use crate::observation::{ClaimPhase, MonState, ServiceFact};
use crate::planner::{Choice, Planner, target};
use crate::report::is_managed;
use crate::view::ip_of;
use crate::{storage_class, template};

/// Creates the Service, the PVC, the learner entry and the StatefulSet. Then waits until the member has caught up.
pub(super) fn provision(
    p: &mut Planner<'_>,
    operation: &Operation,
    name: &MemberName,
) -> ControlFlow<Choice> {
    let seen = p.view.observation;
    let address = match find_address(p, name) {
        Continue(address) => address,
        Break(choice) => return Break(choice),
    };
    let Some(fsid) = p.status.fsid.clone() else {
        return Break(p.wait(Step::Provision, "waiting for the cluster's fsid"));
    };
    if !seen.claims.contains_key(name) {
        let action = create_claim(p, name, fsid, address);
        return Break(p.step(Step::Provision, format!("creating the PVC of mon.{name}"), action));
    }
    if let Some(why) = storage_class::rejection(&p.view, name) {
        return Break(p.wait(Step::Provision, why));
    }
    let Some(map) = p.view.map else {
        return Break(p.wait(Step::Provision, "waiting for the committed monmap"));
    };
    if !map.learners.iter().any(|learner| learner.name == *name) {
        let verb = Verb::AddLearner { name: name.clone(), address, msgr1: p.has_msgr1(name) };
        return Break(match p.monitor_call(operation, verb) {
            Some(action) => p.step(Step::Provision, format!("registering mon.{name} as a learner"), action),
            None => p.wait(Step::Provision, "waiting for the committed monmap"),
        });
    }
    if !seen.stateful_sets.contains_key(name) {
        let action = Action::ApplyStatefulSet { member: name.clone(), role: Role::Learner, fsid, address };
        return Break(p.step(Step::Provision, format!("starting mon.{name}"), action));
    }
    // The spec may have been corrected since the member was created.
    if let Some(action) = template::update_if_not_running(p, name) {
        return Break(p.step(Step::Provision, format!("starting mon.{name} with the updated spec"), action));
    }
    check_store(p, name)?;
    match learner_lag(p, name) {
        Some(behind) if behind <= BEHIND_MAX => Continue(()),
        Some(behind) => Break(p.wait(Step::Sync, format!("mon.{name} is {behind} Paxos versions behind"))),
        None => Break(p.wait(Step::Sync, waiting_message(p, name))),
    }
}

/// Waits for the check of a running monitor's store.
pub(super) fn check_store(p: &mut Planner<'_>, name: &MemberName) -> ControlFlow<Choice> {
    let text = format!("checking that the store of mon.{name} outlasts a reboot");
    match danger::start_check(&p.view, name) {
        Some(action) => Break(p.step(Step::Provision, text, action)),
        None if danger::is_unchecked(&p.view, name) => Break(p.wait(Step::Provision, text)),
        None => Continue(()),
    }
}

/// Returns the abort reason for a new member whose store a reboot would delete. The next one gets another volume.
pub(super) fn volatile_store(p: &Planner<'_>, name: &MemberName) -> Option<String> {
    (danger::find(&p.view, name) == Some(Danger::Volatile)).then(|| {
        format!(
            "a reboot would delete the store of mon.{name}: delete the free volumes that are not on a disk"
        )
    })
}

/// Creates a new member's Service, and waits until it has an address.
pub(super) fn find_address(p: &mut Planner<'_>, name: &MemberName) -> ControlFlow<Choice, String> {
    let expose = p.view.cluster.expose();
    let service = p.view.observation.services.get(name);
    // A Service without an address follows spec changes, because it might otherwise never get one.
    let differs = |service: &ServiceFact| service.expose != expose || service.outdated;
    if service.is_none_or(|service| service.ip.is_none() && differs(service) && !service.deleting) {
        let ip = reserved_ip(p, name)?;
        let action = Action::ApplyService { member: name.clone(), ip, expose, fenced: false };
        return Break(p.step(Step::Provision, format!("creating the Service of mon.{name}"), action));
    }
    match p.address(name).filter(|_| service.is_some_and(|service| service.ip.is_some())) {
        Some(address) => Continue(address),
        None => {
            let text =
                no_address(p, name).unwrap_or_else(|| format!("waiting for the address of mon.{name}"));
            Break(p.wait(Step::Provision, text))
        }
    }
}

/// Returns the IP that a new member takes over after a restore, once the lost member's Service is deleted. An
/// address that another Service has taken meanwhile is skipped.
fn reserved_ip(p: &mut Planner<'_>, name: &MemberName) -> ControlFlow<Choice, Option<String>> {
    let seen = p.view.observation;
    if seen.addresses_refused.contains(name) && !p.status.reserved_addresses.is_empty() {
        p.status.reserved_addresses.remove(0);
    }
    let is_same_type =
        p.status.members.iter().any(|it| it.address.is_some() && it.expose == p.view.cluster.expose());
    let Some(ip) = p.status.reserved_addresses.first().filter(|_| is_same_type).and_then(|it| ip_of(it))
    else {
        return Continue(None);
    };
    let holder =
        seen.services.iter().find(|(other, service)| *other != name && service.ip.as_ref() == Some(&ip));
    let Some((member, service)) = holder else { return Continue(Some(ip)) };
    let text = format!("moving the address of mon.{member} to mon.{name}");
    let target = target(&service.uid, &service.resource_version);
    Break(match service.deleting {
        true => p.wait(Step::Provision, text),
        false => p.step(Step::Provision, text, Action::DeleteService { member: member.clone(), target }),
    })
}

/// Returns the action that creates a new member's PVC.
pub(super) fn create_claim(p: &Planner<'_>, name: &MemberName, fsid: String, address: String) -> Action {
    let (class, expose) = (storage_class::choose(&p.view), p.status.member(name).and_then(|it| it.expose));
    Action::CreateClaim { member: name.clone(), class, fsid, address, expose }
}

/// Returns why an externally exposed member has no address.
fn no_address(p: &Planner<'_>, name: &MemberName) -> Option<String> {
    let service = p.view.observation.services.get(name).filter(|service| service.ip.is_none())?;
    service.expose?;
    Some(match service.only_named {
        true => format!(
            "the load balancer of mon.{name} has a name and no IP address, which monitors need: choose another kind with \
             network.expose"
        ),
        false => format!("no load balancer has given mon.{name} an address, which network.expose requires"),
    })
}

fn waiting_message(p: &Planner<'_>, name: &MemberName) -> String {
    match template::scheduling_failure(&p.view, name) {
        Some(why) => format!("cannot schedule mon.{name}: {why}"),
        None => format!("waiting for mon.{name} to follow the quorum"),
    }
}

/// Returns the reason for a timeout.
pub(crate) fn timeout_reason(p: &Planner<'_>, name: &MemberName) -> String {
    let cause = no_address(p, name).or_else(|| storage_class::rejection(&p.view, name));
    match (cause, template::scheduling_failure(&p.view, name)) {
        (Some(why), _) => why,
        (None, Some(why)) => format!("could not schedule mon.{name}: {why}"),
        (None, None) => format!("mon.{name} did not catch up in time"),
    }
}

/// Returns a learner's lag in Paxos versions, if both the leader and the learner report that it follows.
fn learner_lag(p: &Planner<'_>, name: &MemberName) -> Option<u64> {
    let itself = p.view.answer(name)?;
    let (_, speaker) = p.view.quorum_source?;
    let known = speaker.members.iter().find(|member| member.name == *name && member.rank.is_none())?;
    // Only the leader reports the lag, and only members of this MonCluster are probed.
    let is_led_externally = p.view.leader().is_some_and(|leader| !is_managed(&p.view, leader));
    let estimate = is_led_externally.then(|| speaker.last_committed.saturating_sub(itself.last_committed));
    known.behind.or(estimate).filter(|_| itself.state == MonState::Learner)
}

/// Returns whether the operation has timed out. The timeout does not apply while the store sync makes progress.
pub(crate) fn has_timed_out(p: &Planner<'_>, operation: &Operation, name: &MemberName) -> bool {
    let progress = p.status.member(name).and_then(|member| member.sync_progress_time);
    let extended = progress.map_or(operation.deadline_time, |at: Moment| at.after(SYNC_STALLED_AFTER));
    p.now() > operation.deadline_time.max(extended)
}

/// Returns why the new member can never start: its volume, its node or its volume's node is lost. It holds no
/// unique data, so nothing waits for its return.
pub(super) fn fatal_cause(p: &Planner<'_>, name: &MemberName) -> Option<OutageCause> {
    let member = p.status.member(name)?;
    // Before its PVC exists there is nothing to lose.
    member.pvc_uid.as_ref()?;
    if p.view.store(name).is_some_and(|claim| claim.deleting) {
        return Some(OutageCause::VolumeLost);
    }
    let silent = p.view.answer(name).is_none();
    let pod = p.view.observation.pods.get(name);
    // docs/reference/exit-codes.md: the volume has the store of another cluster (23) or of a removed monitor (40).
    if silent && pod.is_some_and(|pod| matches!(pod.exit_code, Some(23 | 40))) {
        return Some(OutageCause::StoreCorrupt);
    }
    let placed = pod.is_some_and(|pod| pod.node.is_some());
    let cause = cause(&p.view, member);
    let lost = match cause {
        OutageCause::VolumeLost
        | OutageCause::StoreCorrupt
        | OutageCause::AddressLost
        | OutageCause::NodeDeleted
        | OutageCause::OutOfService => true,
        OutageCause::NodeUnreachable => silent,
        OutageCause::Drained => silent && !placed,
        OutageCause::PodFailing
        | OutageCause::Partitioned
        | OutageCause::SyncStalled
        | OutageCause::Synchronizing
        | OutageCause::Electing
        | OutageCause::Foreign => false,
    };
    lost.then_some(cause)
}

/// Returns whether a foreign PVC has the member's PVC name. The next new member gets another name.
pub(super) fn is_claim_name_taken(p: &Planner<'_>, name: &MemberName) -> bool {
    p.view.observation.claims_taken.contains(name) && !p.view.observation.claims.contains_key(name)
}

/// Returns whether the member's PVC is pending for a volume that the spec no longer requests, or is on this Ceph
/// cluster although another class is known. A PVC cannot be corrected, so the next new member gets a new one.
pub(super) fn has_obsolete_claim(p: &Planner<'_>, name: &MemberName) -> bool {
    p.view.observation.claims.get(name).is_some_and(|claim| {
        let has_better_class =
            claim.circular && storage_class::choose(&p.view).is_some_and(|it| it != claim.class);
        has_better_class
            || claim.phase == ClaimPhase::Pending
                && (claim.outdated || claim.bytes > p.view.cluster.storage_bytes())
    })
}

/// The abort reason for a new member with an obsolete PVC.
pub(super) const OBSOLETE_CLAIM: &str =
    "the PVC of the new member is pending, and another size or class is wanted now";

/// Returns whether the next attempt may fail in the same way, and so needs a backoff.
pub(super) fn has_failed(p: &Planner<'_>, operation: &Operation, name: &MemberName) -> bool {
    has_timed_out(p, operation, name)
        || volatile_store(p, name).is_some()
        || matches!(fatal_cause(p, name), Some(OutageCause::VolumeLost | OutageCause::StoreCorrupt))
}

/// Deletes the new member's learner entry, and then its objects. `Row::Sweep` deletes the PVC later.
pub(super) fn roll_back(
    p: &mut Planner<'_>,
    operation: &Operation,
    name: &MemberName,
) -> ControlFlow<Choice> {
    let seen = p.view.observation;
    let Some(map) = p.view.map else {
        return Break(p.wait(Step::Abort, "waiting for the committed monmap"));
    };
    if map.learners.iter().any(|learner| learner.name == *name) {
        let verb = Verb::RemoveLearner { name: name.clone() };
        return Break(match p.monitor_call(operation, verb) {
            Some(action) => p.step(Step::Abort, format!("removing learner mon.{name}"), action),
            None => p.wait(Step::Abort, "waiting for the committed monmap"),
        });
    }
    if let Some(set) = seen.stateful_sets.get(name).filter(|set| !set.deleting) {
        let action = Action::DeleteStatefulSet {
            member: name.clone(),
            target: target(&set.uid, &set.resource_version),
        };
        return Break(p.step(Step::Abort, format!("stopping mon.{name}"), action));
    }
    if let Some(service) = seen.services.get(name).filter(|service| !service.deleting) {
        let action = Action::DeleteService {
            member: name.clone(),
            target: target(&service.uid, &service.resource_version),
        };
        return Break(p.step(Step::Abort, format!("removing the Service of mon.{name}"), action));
    }
    if let Some(claim) = seen.claims.get(name).filter(|claim| claim.retired_until.is_none()) {
        let action = Action::RetireClaim {
            member: name.clone(),
            target: target(&claim.uid, &claim.resource_version),
            until: p.now(),
        };
        return Break(p.step(Step::Abort, format!("retiring the PVC of mon.{name}"), action));
    }
    p.remove_from_status(name);
    Continue(())
}

/// Maximum lag of a joining monitor, in Paxos versions. The monitor has the same limit (`paxos_max_join_drift`).
const BEHIND_MAX: u64 = 10;

const SYNC_STALLED_AFTER: Duration = Duration::from_secs(300);
