//! Events for actions outside operations. An operation has one event at its start and one at its end, not one per
//! step.

use moncluster_api::MemberName;

use crate::action::{Action, Verb};
use crate::decision::{Event, Reason, Row};

/// Returns the event for an action, or `None` for a step of an operation.
pub(crate) fn event(row: Row, action: &Action) -> Option<Event> {
    let (reason, member, message) = match action {
        // These also happen while an operation waits.
        Action::AddFinalizer => (Reason::ObjectApplied, None, "the finalizer is set".to_owned()),
        Action::RemoveFinalizer => (Reason::ObjectDeleted, None, "the finalizer is removed".to_owned()),
        Action::ApplySupport { kind } => (Reason::ObjectApplied, None, format!("{kind:?} is applied")),
        Action::DeleteSupport { kind } => (Reason::ObjectDeleted, None, format!("{kind:?} is deleted")),
        // A backup has one event, with its result.
        Action::CreateBackupPod { .. } | Action::DeleteBackupPod { .. } => return None,
        // Only a failed check has an event.
        Action::CheckStore { .. } => return None,
        // The change of the blocklist has the event.
        Action::RecordFences { .. } => return None,
        Action::SetFence { node, address, enabled: true, .. } => (
            Reason::NodeFenced,
            None,
            format!("node {node} is out of service: its clients at {address} are blocklisted"),
        ),
        Action::SetFence { node, address, enabled: false, .. } => (
            Reason::NodeUnfenced,
            None,
            format!("the address {address} of node {node} is no longer blocklisted"),
        ),
        Action::RotateAdminKey { .. } => {
            (Reason::AdminKeyRotation, None, "the key of client.admin is replaced".to_owned())
        }
        Action::ApplyService { .. }
        | Action::SetMsgr1 { .. }
        | Action::DeleteService { .. }
        | Action::CreateClaim { .. }
        | Action::ProtectClaim { .. }
        | Action::ReaddressClaim { .. }
        | Action::ResizeClaim { .. }
        | Action::RetireClaim { .. }
        | Action::DeleteClaim { .. }
        | Action::ApplyStatefulSet { .. }
        | Action::ShrinkMonmap { .. }
        | Action::DeleteStatefulSet { .. }
        | Action::EvictPod { .. }
        | Action::DeletePod { .. }
        | Action::Monitor(_) => {
            let (reason, member, text) = member_event(row, action).filter(|_| row != Row::Operation)?;
            (reason, Some(member.clone()), text)
        }
    };
    Some(Event { reason, member, message })
}

fn member_event(row: Row, action: &Action) -> Option<(Reason, &MemberName, String)> {
    Some(match action {
        Action::ApplyService { member, fenced: false, .. } => {
            (Reason::ObjectApplied, member, "its Service is applied".into())
        }
        Action::ApplyService { member, .. } => {
            let text = "its Service has no endpoints while the member is fenced";
            (Reason::StaleMemberFenced, member, text.into())
        }
        Action::DeleteService { member, .. } => {
            (Reason::ObjectDeleted, member, "its Service is deleted".into())
        }
        Action::CreateClaim { member, .. } => (Reason::ObjectApplied, member, "its PVC is created".into()),
        Action::ProtectClaim { member, .. } => {
            (Reason::ObjectApplied, member, "its PVC is protected from Argo CD pruning".into())
        }
        Action::ReaddressClaim { member, address, .. } => {
            (Reason::AddressChanged, member, format!("its PVC records the new address {address}"))
        }
        Action::ResizeClaim { member, bytes, .. } => {
            (Reason::VolumeResized, member, format!("its volume is being expanded to {bytes} bytes"))
        }
        Action::RetireClaim { member, until, .. } => {
            (Reason::VolumeRetained, member, format!("its volume is kept until {until}"))
        }
        Action::DeleteClaim { member, .. } => (Reason::VolumeDeleted, member, "its volume is deleted".into()),
        Action::ApplyStatefulSet { member, .. } => {
            (Reason::ObjectApplied, member, "its StatefulSet is applied".into())
        }
        Action::DeleteStatefulSet { member, .. } => {
            let text = match row == Row::Recreate {
                true => "it has no vote and is on a member's only node: its StatefulSet is deleted",
                false => "its StatefulSet is deleted",
            };
            (Reason::ObjectDeleted, member, text.into())
        }
        Action::EvictPod { member, .. } | Action::DeletePod { member, .. } => {
            let text = "its pod is outdated and not running: recreating it";
            (Reason::RestartStarted, member, text.into())
        }
        Action::SetMsgr1 { member, enabled, .. } => {
            let verb = if *enabled { "added to" } else { "removed from" };
            (Reason::Msgr1Changed, member, format!("its msgr1 address is {verb} the monmap"))
        }
        Action::Monitor(call) => match &call.verb {
            Verb::RemoveLearner { name } => (
                Reason::ObjectDeleted,
                name,
                "it is a learner that belongs to no operation: removing it".into(),
            ),
            // Only operations have these.
            Verb::AddLearner { .. }
            | Verb::Add { .. }
            | Verb::Remove { .. }
            | Verb::Replace { .. }
            | Verb::StepDown => return None,
        },
        Action::ShrinkMonmap { .. }
        | Action::CheckStore { .. }
        | Action::RecordFences { .. }
        | Action::SetFence { .. }
        | Action::RotateAdminKey { .. }
        | Action::CreateBackupPod { .. }
        | Action::DeleteBackupPod { .. }
        | Action::AddFinalizer
        | Action::RemoveFinalizer
        | Action::ApplySupport { .. }
        | Action::DeleteSupport { .. } => return None,
    })
}
