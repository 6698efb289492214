//! Events for actions outside of operations. For an operation there is one at its beginning and one at its end, not for
//! each step.

use moncluster_api::MemberName;

use crate::action::{Action, Verb};
use crate::decision::{Event, Reason, Row};

/// The event for an action; none for a step of an operation.
pub(crate) fn event(row: Row, action: &Action) -> Option<Event> {
    let (reason, member, message) = match action {
        // These also happen while an operation waits.
        Action::AddFinalizer => (Reason::ObjectApplied, None, "the finalizer is set".to_owned()),
        Action::RemoveFinalizer => (Reason::ObjectDeleted, None, "the finalizer is taken off".to_owned()),
        Action::ApplySupport { kind } => (Reason::ObjectApplied, None, format!("{kind:?} is applied")),
        Action::DeleteSupport { kind } => (Reason::ObjectDeleted, None, format!("{kind:?} is deleted")),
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
            let (reason, member, text) = of_member(row, action).filter(|_| row != Row::Operation)?;
            (reason, Some(member.clone()), text)
        }
    };
    Some(Event { reason, member, message })
}

fn of_member(row: Row, action: &Action) -> Option<(Reason, &MemberName, String)> {
    Some(match action {
        Action::ApplyService { member, fenced: false, .. } => {
            (Reason::ObjectApplied, member, "its Service is made as it should be".into())
        }
        Action::ApplyService { member, .. } => {
            let text = "its Service leads nowhere until it is itself again";
            (Reason::StaleMemberFenced, member, text.into())
        }
        Action::DeleteService { member, .. } => {
            (Reason::ObjectDeleted, member, "its Service is deleted".into())
        }
        Action::CreateClaim { member, .. } => (Reason::ObjectApplied, member, "its claim is made".into()),
        Action::ProtectClaim { member, .. } => {
            (Reason::ObjectApplied, member, "its claim has no label any more by which Argo CD prunes".into())
        }
        Action::ReaddressClaim { member, address, .. } => {
            (Reason::AddressChanged, member, format!("its claim says that it is at {address} now"))
        }
        Action::ResizeClaim { member, bytes, .. } => {
            (Reason::VolumeResized, member, format!("its volume is to have {bytes} bytes"))
        }
        Action::RetireClaim { member, until, .. } => {
            (Reason::VolumeRetained, member, format!("its volume is kept until {until}"))
        }
        Action::DeleteClaim { member, .. } => (Reason::VolumeDeleted, member, "its volume is deleted".into()),
        Action::ApplyStatefulSet { member, .. } => {
            (Reason::ObjectApplied, member, "its StatefulSet is made as it should be".into())
        }
        Action::DeleteStatefulSet { member, .. } => {
            let text = match row == Row::Recreate {
                true => "it has no vote and is on a member's only node: its StatefulSet is deleted",
                false => "its StatefulSet is deleted",
            };
            (Reason::ObjectDeleted, member, text.into())
        }
        Action::EvictPod { member, .. } | Action::DeletePod { member, .. } => {
            let text = "its pod does not run and is not as the spec says: it is made anew";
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
                "it follows the quorum and is nobody's newcomer: it goes".into(),
            ),
            // Only operations have these.
            Verb::AddLearner { .. }
            | Verb::Add { .. }
            | Verb::Remove { .. }
            | Verb::Replace { .. }
            | Verb::StepDown => return None,
        },
        Action::ShrinkMonmap { .. }
        | Action::RotateAdminKey { .. }
        | Action::AddFinalizer
        | Action::RemoveFinalizer
        | Action::ApplySupport { .. }
        | Action::DeleteSupport { .. } => return None,
    })
}
