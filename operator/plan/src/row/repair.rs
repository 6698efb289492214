//! `Row::Repair`: a voter's pod fails, and the spec was corrected or rolled back since the pod was created. Recreating
//! it costs nothing, so it waits for no operation and no timeout.

use moncluster_api::{OperationKind, OutageCause};

use crate::decision::Row;
use crate::placement;
use crate::planner::{Choice, Planner};
use crate::template::{scheduling_failure, start_failure, update_if_not_running};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    if p.status.operation.as_ref().is_some_and(|operation| operation.kind == OperationKind::Recover) {
        return None;
    }
    let view = &p.view;
    let action = p
        .status
        .members
        .iter()
        .filter(|member| member.out_cause == Some(OutageCause::PodFailing))
        .map(|member| &member.name)
        .filter(|name| start_failure(view, name).is_some() || scheduling_failure(view, name).is_some())
        .filter(|name| !placement::must_move(view, name))
        .find_map(|name| update_if_not_running(p, name))?;
    Some(p.act(Row::Repair, action))
}
