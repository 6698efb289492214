//! Computes a decision from an observation.

use moncluster_api::{HealingMode, ValidatedCluster};

use crate::decision::{Decision, Event, Requeue, Row};
use crate::observation::Observation;
use crate::planner::{Choice, Planner};
use crate::report::{self, action_event, conditions::conditions, refusal, suppress_noise::suppress_noise};
use crate::view::View;
use crate::{danger, row};

/// Decides what to do next. It always returns a decision, and the same one for the same observation.
pub fn plan(cluster: &ValidatedCluster, observation: &Observation) -> Decision {
    let interval = cluster.healing().probe_interval.0;
    let caches = &observation.caches;
    let fresh = caches.synced_at.is_some_and(|at| observation.now.since(at) <= interval * 2);
    if !observation.lease_held || !fresh || !caches.errors.is_empty() {
        return Decision {
            row: Row::NotInCharge,
            action: None,
            status: observation.status.clone(),
            events: Vec::new(),
            action_event: None,
            recovery: None,
            requeue: Requeue::After(interval),
        };
    }
    let cluster = &cluster.effective(&observation.status);
    let view = View::new(cluster, observation);
    let (status, events) = report::observed(&view);
    let mut p = Planner { view, status, events, blocked: None, recovery: None };
    let choice = match row::first_match(&row::UNPAUSABLE_ROWS, &mut p) {
        Some(choice) => choice,
        None if cluster.spec().paused || cluster.healing().mode != HealingMode::Automatic => {
            let mut would = p.clone();
            let choice = evaluate_remaining_rows(&mut would);
            let (paused, choice) = row::report_only(p, &would, &choice);
            p = paused;
            choice
        }
        None => evaluate_remaining_rows(&mut p),
    };
    decide(p, choice)
}

fn evaluate_remaining_rows(p: &mut Planner<'_>) -> Choice {
    let choice = row::first_match(&row::REMAINING_ROWS, p).unwrap_or_else(|| p.idle(Row::Idle));
    // Support objects, fences, backups and checks of stores are handled while an operation waits or the planner is idle.
    let idle =
        choice.action.is_none() && choice.requeue != Requeue::Now && row::allows_support_updates(choice.row);
    if !idle {
        return choice;
    }
    let correction = row::next_correction(p).map(|action| (Row::Prepare, action));
    let action = correction.or_else(|| Some((Row::FenceNode, row::fence_node::next_action(p)?)));
    let action = action.or_else(|| Some((Row::Backup, row::backup::next_action(p)?)));
    let check =
        || Some((Row::Prepare, p.view.voters.iter().find_map(|name| danger::start_check(&p.view, name))?));
    match action.or_else(check) {
        Some((row, action)) => p.act(if choice.row == Row::Idle { row } else { choice.row }, action),
        None => choice,
    }
}

fn decide(mut p: Planner<'_>, choice: Choice) -> Decision {
    refusal::report_refusals(&mut p);
    p.status.conditions = conditions(&p.view, &p.status, p.blocked.as_ref());
    report::storage::emit_problem_event(&mut p);
    let Choice { row, action, requeue } = choice;
    // Some rows publish a more detailed event themselves.
    let action_event = action.as_ref().and_then(|action| action_event::event(row, action));
    let is_published =
        |event: &Event| p.events.iter().any(|it| it.reason == event.reason && it.member == event.member);
    let action_event = action_event.filter(|event| !is_published(event));
    let status = suppress_noise(&p.view.observation.status, p.status);
    Decision { row, action, status, events: p.events, action_event, recovery: p.recovery, requeue }
}
