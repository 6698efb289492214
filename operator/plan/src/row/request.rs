//! `Row::Request`: the request annotation holds a new request. A request that is impossible now is rejected with
//! the reason instead of being queued, because the administrator waits for the result. It is retried for a while
//! only if the operator lacks the facts to decide.

use std::time::Duration;

use moncluster_api::{HoldReason, MemberName, OperationKind, Request, RequestResult, RequestStatus, Verb};

use crate::decision::{Reason, Requeue, Row};
use crate::placement;
use crate::planner::{Choice, Planner, REQUESTED, Start};
use crate::row::backoff;
use crate::row::replace::NEW_MEMBER_TIMEOUT;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let text: String = p.view.observation.cluster.request.as_ref()?.chars().take(128).collect();
    let last = p.status.request.as_ref();
    if last.is_some_and(|last| last.request == text) {
        return None;
    }
    let request = match text.parse::<Request>() {
        Ok(request) if last.is_some_and(|last| request.requested_at <= last.asked) => return None,
        Ok(request) => request,
        Err(error) => {
            let asked = last.map_or_else(|| p.now(), |last| last.asked);
            return Some(reject(p, asked, text, error.to_string()));
        }
    };
    let asked = request.requested_at;
    if p.now().since(asked) > Request::AGE_MAX || asked.since(p.now()) > Request::AGE_MAX {
        return Some(reject(
            p,
            asked,
            text,
            "its timestamp is too old or in the future: send it again".into(),
        ));
    }
    let start = match &request.verb {
        Verb::Replace(name) => replace(p, name),
        Verb::StepDown => step_down(p),
        Verb::Retry => return Some(retry(p, asked, text)),
    };
    Some(match start {
        Err(Refusal::NotKnown(_)) if p.now().since(asked) < MISSING_FACTS_TIMEOUT => return None,
        Err(Refusal::NotKnown(why)) => reject(p, asked, text, why.into()),
        Err(Refusal::NotPossible(why)) => reject(p, asked, text, why),
        Ok(start) => {
            p.status.request = Some(RequestStatus {
                asked,
                request: text,
                result: RequestResult::Accepted,
                message: "in progress".into(),
            });
            p.begin(Row::Request, start)
        }
    })
}

/// The reason why a request does not start.
enum Refusal {
    /// A necessary fact is unknown.
    NotKnown(&'static str),
    NotPossible(String),
}

impl From<String> for Refusal {
    fn from(why: String) -> Self {
        Self::NotPossible(why)
    }
}

fn replace(p: &mut Planner<'_>, name: &MemberName) -> Result<Start<'static>, Refusal> {
    let view = &p.view;
    if view.map.is_none() || !p.can_begin() {
        return Err(Refusal::NotKnown("the committed monmap is not known now: try again"));
    }
    if !view.is_voter(name) || p.status.member(name).is_none() {
        let all: Vec<_> = view.voters.iter().map(ToString::to_string).collect();
        return Err(format!("mon.{name} is not a member: members are {}", all.join(", ")).into());
    }
    if !view.others_in_quorum(name) {
        return Err(Refusal::NotPossible("another member is out of quorum: it is healed first".into()));
    }
    if !placement::has_place(view, name) {
        let advice = placement::advice_for(view, name);
        return Err(format!("there is no spare node for a new member: {advice}").into());
    }
    p.count_replacement(name, REQUESTED);
    let newcomer = p.allocate_member();
    p.emit_event(
        Reason::ReplaceStarted,
        Some(name),
        format!("replacing mon.{name} with mon.{newcomer}, as requested"),
    );
    Ok(Start {
        kind: OperationKind::Replace,
        target: name.clone(),
        replacement: Some(newcomer),
        reason: REQUESTED,
        timeout: NEW_MEMBER_TIMEOUT,
        pod_uid: None,
    })
}

fn step_down(p: &mut Planner<'_>) -> Result<Start<'static>, Refusal> {
    let leader = p.view.leader().filter(|_| p.view.map.is_some() && p.can_begin());
    let leader = leader.ok_or(Refusal::NotKnown("the leader is not known now: try again"))?;
    if p.view.in_quorum.len() < 2 {
        return Err(Refusal::NotPossible("no other member is in quorum to take over".into()));
    }
    p.emit_event(Reason::StepDown, Some(leader), format!("asking mon.{leader} to step down, as requested"));
    Ok(Start {
        kind: OperationKind::StepDown,
        target: leader.clone(),
        replacement: None,
        reason: REQUESTED,
        timeout: STEP_DOWN_TIMEOUT,
        pod_uid: None,
    })
}

fn retry(p: &mut Planner<'_>, asked: moncluster_api::Moment, request: String) -> Choice {
    if p.status.rollout.hold.take_if(|hold| hold.reason == HoldReason::Failed).is_none() {
        return reject(p, asked, request, "the spec is not rolled back".into());
    }
    backoff::reset(p);
    let message = "the spec is rolled out again".to_owned();
    p.emit_event(Reason::RolloutResumed, None, message.clone());
    p.status.request = Some(RequestStatus { asked, request, result: RequestResult::Done, message });
    Choice { row: Row::Request, action: None, requeue: Requeue::Now }
}

fn reject(p: &mut Planner<'_>, asked: moncluster_api::Moment, request: String, why: String) -> Choice {
    p.emit_event(Reason::RequestRefused, None, format!("{request}: {why}"));
    let message = why.chars().take(512).collect();
    p.status.request = Some(RequestStatus { asked, request, result: RequestResult::Refused, message });
    Choice { row: Row::Request, action: None, requeue: Requeue::Now }
}

/// Time for which a request is retried while facts are missing. One late response of a monitor must not fail it.
const MISSING_FACTS_TIMEOUT: Duration = Duration::from_secs(60);
const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(30);
