//! `Row::Msgr1`: `network.msgr1` has changed. One member at a time gets or loses its v1 address in the monmap.
//!
//! A monitor reads its addresses at startup, so they are part of its pod's revision and `Row::Restart` does the
//! rest. The port is opened before it is in the monmap, and is dropped from the client config before it leaves the
//! monmap.

use moncluster_api::{MemberStatus, QuorumState, UpdateStrategy};

use crate::action::Action;
use crate::decision::Row;
use crate::observation::SupportState;
use crate::planner::{Choice, Planner};
use crate::report::is_updated;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let view = &p.view;
    let (seen, map) = (view.observation, view.map?);
    let (via, _) = view.quorum_source?;
    if view.state != QuorumState::Full || view.cluster.is_fallback() || seen.ceph.no_commands {
        return None;
    }
    let enabled = view.cluster.wants_msgr1(&seen.status);
    let members = || p.status.members.iter().filter(|member| view.is_voter(&member.name));
    let next = members().filter(|member| member.msgr1 != enabled);
    let member = next.min_by_key(|member| view.leader() == Some(&member.name))?;
    let is_restarted = |member: &MemberStatus| is_updated(view, &member.name);
    let is_settled =
        view.cluster.update().strategy == UpdateStrategy::OnDelete || members().all(is_restarted);
    let is_prepared = match enabled {
        true => seen.services.get(&member.name).is_some_and(|service| service.msgr1),
        false => !seen.status.endpoints.msgr1,
    };
    let is_applied = seen.support.iter().all(|fact| fact.state != SupportState::Differs);
    let address = map.voters.iter().find(|voter| voter.name == member.name)?.address.clone();
    let action = Action::SetMsgr1 { via: via.clone(), member: member.name.clone(), address, enabled };
    (is_settled && is_prepared && is_applied).then(|| p.act(Row::Msgr1, action))
}
