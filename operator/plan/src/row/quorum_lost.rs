//! `Row::QuorumUnknown` and `Row::QuorumLost`: no quorum is observed. Members' missing objects are recreated, at
//! their addresses in the monmap. If the quorum is certainly lost, outdated pods that do not run are restarted,
//! because a bad image or bad limits may be the cause. No member is added, removed or replaced, and no PVC or
//! monmap is changed: `status.recovery` lists the stores, and the administrator decides.

use moncluster_api::QuorumState;

use super::recreate;
use crate::action::Action;
use crate::decision::Row;
use crate::planner::{Choice, Planner};
use crate::template;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let row = match p.view.state {
        QuorumState::Full | QuorumState::Degraded | QuorumState::AtRisk => return None,
        QuorumState::Unknown => Row::QuorumUnknown,
        QuorumState::Lost => Row::QuorumLost,
    };
    let action = recreate::delete_misaddressed_service(p)
        .or_else(|| recreate::missing(p))
        .or_else(|| (row == Row::QuorumLost).then(|| recreate_outdated_pod(p)).flatten());
    Some(match action {
        Some(action) => p.act(row, action),
        None => p.idle(row),
    })
}

fn recreate_outdated_pod(p: &Planner<'_>) -> Option<Action> {
    let members = p.status.members.iter().map(|member| &member.name);
    let mut mine =
        members.filter(|name| recreate::is_remaining_voter(p, name) && p.view.store(name).is_some());
    mine.find_map(|name| template::update_if_not_running(p, name))
}
