//! The circuit breaker: an hourly limit on replacements, and exponential backoff after consecutive failures.

use std::time::Duration;

use moncluster_api::OperationKind;

use crate::operation::is_voluntary;
use crate::planner::{HOUR, Planner};

/// Returns why no replacement may start now.
pub(crate) fn replacement_blocker(p: &Planner<'_>) -> Option<String> {
    over_limit(p).or_else(|| active_backoff(p))
}

/// Returns why a lost member may not be replaced now. The backoff after a failed spec change does not delay
/// healing.
pub(crate) fn healing_blocker(p: &Planner<'_>) -> Option<String> {
    let last =
        p.status.history.iter().find(|it| matches!(it.kind, OperationKind::Add | OperationKind::Replace));
    let was_healing = last.is_none_or(|it| it.kind == OperationKind::Replace && !is_voluntary(&it.reason));
    over_limit(p).or_else(|| active_backoff(p).filter(|_| was_healing))
}

fn over_limit(p: &Planner<'_>) -> Option<String> {
    let now = p.now();
    let healing = &p.status.healing;
    let recent = healing.replacements.iter().filter(|replaced| now.since(replaced.time) < HOUR).count();
    let most = p.view.cluster.healing().max_replacements_per_hour;
    (recent as u64 >= u64::from(most)).then(|| {
        format!("{recent} of {most} replacements of this hour are used up (healing.maxReplacementsPerHour)")
    })
}

/// Returns a message if the backoff forbids creating a member now.
pub(crate) fn active_backoff(p: &Planner<'_>) -> Option<String> {
    let until = p.status.healing.backoff_until.filter(|until| p.now() < *until)?;
    Some(format!("the last attempt failed: the next one is not before {until}"))
}

pub(crate) fn record_failure(p: &mut Planner<'_>) {
    let now = p.now();
    let healing = &mut p.status.healing;
    healing.failures = healing.failures.saturating_add(1);
    let doublings = (healing.failures - 1).min(10);
    let pause = BACKOFF_MIN.saturating_mul(1 << doublings).min(BACKOFF_MAX);
    healing.backoff_until = Some(now.after(pause));
}

pub(crate) fn reset(p: &mut Planner<'_>) {
    p.status.healing.failures = 0;
    p.status.healing.backoff_until = None;
}

const BACKOFF_MIN: Duration = Duration::from_secs(30);
const BACKOFF_MAX: Duration = Duration::from_secs(600);
