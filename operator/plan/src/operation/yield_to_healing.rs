//! Healing preempts other operations. An operation that needs all members in quorum would wait for a dead member
//! until its timeout. So it is aborted in favour of that member's replacement, as long as the monmap has not
//! changed. Its row restarts it when all members are back.

use moncluster_api::{MemberName, Operation, OperationResult, OutageCause};

use crate::decision::Reason;
use crate::planner::{Choice, Planner};
use crate::row::replace;
use crate::view::View;

/// Returns the member that must be replaced before this operation continues, if the replacement can start
/// immediately.
pub(super) fn member_to_replace_first(p: &Planner<'_>, operation: &Operation) -> Option<MemberName> {
    let (name, cause) = replace::next_to_replace(p)?;
    // A member whose pod is being recreated may return, unless it has no node or no store.
    if name == operation.target && cause > OutageCause::NodeUnreachable {
        return None;
    }
    let newcomer = operation.replacement.as_ref().unwrap_or(&operation.target);
    let mut seen = p.view.observation.clone();
    seen.status = p.status.clone();
    seen.status.operation = None;
    seen.status.members.retain(|member| member.name != *newcomer || p.view.is_voter(newcomer));
    let status = seen.status.clone();
    let view = View::new(p.view.cluster, &seen);
    let mut without = Planner { view, status, events: Vec::new(), blocked: None, recovery: None };
    without.uncount_replacement(operation);
    replace::decide(&mut without)?;
    without.status.operation.filter(|begun| begun.replacement.is_some()).map(|begun| begun.target)
}

/// Aborts an operation that needs no rollback, if a replacement must go first.
pub(super) fn abort_for_healing(
    p: &mut Planner<'_>,
    operation: &Operation,
    reason: Reason,
) -> Option<Choice> {
    let name = member_to_replace_first(p, operation)?;
    Some(p.finish(OperationResult::Aborted, reason, abort_message(&name)))
}

pub(super) fn abort_message(name: &MemberName) -> String {
    format!("mon.{name} must be replaced first")
}
