//! `Row::Fence`: a monitor of another cluster answers under a member's name. The member's Service has no endpoints
//! until the right monitor answers again; nothing of the other cluster is deleted. Members that a recovery declares
//! lost are fenced in the same way.

use moncluster_api::MemberName;

use crate::action::Action;
use crate::decision::{Reason, Row};
use crate::operation::recover::is_declared_lost;
use crate::planner::{Choice, Planner};
use crate::view::ip_of;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let names: Vec<MemberName> = p.status.members.iter().map(|member| member.name.clone()).collect();
    for name in &names {
        let foreign = p.view.answers_foreign(name);
        // Without a response nothing changes, and members declared lost stay fenced.
        if !foreign && p.view.answer(name).is_none() || is_declared_lost(p.status.operation.as_ref(), name) {
            continue;
        }
        let was = p.status.member(name).is_some_and(|member| member.fenced);
        for member in p.status.members.iter_mut().filter(|member| member.name == *name) {
            member.fenced = foreign;
        }
        if foreign && !was {
            let text = format!("mon.{name} reports that it belongs to another cluster: check its volume");
            p.emit_event(Reason::StaleMemberFenced, Some(name), text);
        }
    }
    for name in &names {
        let member = p.status.member(name)?;
        let service = p.view.observation.services.get(name);
        if let Some(service) = service.filter(|service| service.fenced != member.fenced && !service.deleting)
        {
            let action = Action::ApplyService {
                member: name.clone(),
                ip: member.address.as_deref().and_then(ip_of),
                expose: service.expose,
                fenced: member.fenced,
            };
            return Some(p.act(Row::Fence, action));
        }
    }
    None
}
