//! Derives the next step of an operation from the observed state. No step depends on having seen the previous one
//! finish, so any operator can resume from `status.operation`.

mod add;
mod bootstrap;
pub(crate) mod new_member;
mod readdress;
pub(crate) mod recover;
mod remove;
mod removed_member;
mod replace;
mod restart;
pub(crate) mod restore;
mod step_down;
mod yield_to_healing;

use std::time::Duration;

use moncluster_api::{Operation, OperationKind, OperationResult, Step};

use crate::decision::Reason;
use crate::planner::{Choice, Planner};
use crate::row::replace::next_to_replace;

pub(crate) use self::replace::{DRAIN, EXPOSE, MIGRATE, SPREAD, is_voluntary};

pub(crate) fn proceed(p: &mut Planner<'_>) -> Option<Choice> {
    let operation = p.status.operation.clone()?;
    Some(match operation.kind {
        OperationKind::Bootstrap => bootstrap::next(p, &operation),
        OperationKind::Add => add::next(p, &operation),
        OperationKind::Remove => remove::next(p, &operation),
        OperationKind::Replace => replace::next(p, &operation),
        OperationKind::Readdress => {
            yield_to_healing::abort_for_healing(p, &operation, Reason::AddressChanged)
                .unwrap_or_else(|| readdress::next(p, &operation))
        }
        OperationKind::Restart => yield_to_healing::abort_for_healing(p, &operation, Reason::RestartAborted)
            .unwrap_or_else(|| restart::next(p, &operation)),
        OperationKind::StepDown => yield_to_healing::abort_for_healing(p, &operation, Reason::StepDown)
            .unwrap_or_else(|| step_down::next(p, &operation)),
        // `Row::Recover` has already run; only reading the monmap remains.
        OperationKind::Recover => p.wait(Step::Confirm, "waiting for the committed monmap"),
        // Adoption is a single status write, so this kind normally appears only in the history.
        OperationKind::Adopt => {
            p.finish(OperationResult::Succeeded, Reason::Adopted, "members are known".into())
        }
    })
}

/// Returns whether to stop waiting for confirmation. After the monmap has changed there is no rollback, so the
/// remaining steps have a timeout, and do not wait at all while a member must be replaced.
fn confirm_timed_out(p: &Planner<'_>, operation: &Operation) -> bool {
    let since = if operation.step < Step::Confirm { p.now() } else { operation.step_time };
    p.now().since(since) >= CONFIRM_TIMEOUT || next_to_replace(p).is_some()
}

const CONFIRM_TIMEOUT: Duration = Duration::from_secs(60);
