//! `Row::Paused`: the spec forbids the operator to change anything. It reports what it would do.

use moncluster_api::HealingMode;

use super::recover;
use crate::decision::{Reason, Row};
use crate::planner::{Blocked, Choice, Planner};

/// Turns a decision into a report of it. The status keeps the observations, and no operation is recorded.
pub(crate) fn report_only<'a>(p: Planner<'a>, would: &Planner<'a>, choice: &Choice) -> (Planner<'a>, Choice) {
    let mut p = p;
    let cluster = p.view.cluster;
    let silent = !cluster.spec().paused && cluster.healing().mode == HealingMode::Disabled;
    let message = match (&choice.action, &would.status.operation) {
        _ if silent => None,
        (_, Some(operation)) if p.status.operation.is_none() => {
            Some(format!("would start {} of mon.{}: {}", operation.kind, operation.target, operation.reason))
        }
        (Some(action), _) => Some(format!("would do in row {:?}: {action:?}", choice.row)),
        (None, _) => would.blocked.as_ref().map(|blocked| blocked.message.clone()),
    };
    if let Some(message) = message {
        let known = p.view.observation.status.condition("Healing");
        if known.is_none_or(|known| known.message != message) {
            p.emit_event(Reason::PlannedAction, None, message.clone());
        }
        p.blocked = Some(Blocked { reason: Reason::PlannedAction, message });
    }
    if would.recovery.is_some() {
        recover::hold(
            &mut p,
            "nothing is done while the MonCluster is paused or its healing.mode is not Automatic",
        );
    }
    let rest = p.idle(Row::Paused);
    (p, rest)
}
