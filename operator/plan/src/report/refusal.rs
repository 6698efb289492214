//! Reports in the status what the API server rejects because of a quota, a policy or a webhook. The operator's log
//! is rarely read.

use crate::decision::Reason;
use crate::planner::Planner;
use crate::view::View;

/// Separates the operation's message from the rejection.
const REFUSED: &str = "; refused: ";

/// The condition `ObjectsApplied`.
pub(crate) const CONDITION: &str = "ObjectsApplied";

/// Returns the reason and message for the rejections, or `None` if there are none.
pub(crate) fn summary(view: &View<'_>) -> Option<(&'static str, String)> {
    let refusals = &view.observation.refusals;
    let texts: Vec<_> = refusals.iter().map(|refusal| refusal.message.as_str()).collect();
    let reason = if refusals.iter().any(|refusal| refusal.taken) { "NameTaken" } else { "Refused" };
    (!texts.is_empty()).then(|| (reason, texts.join("; ")))
}

/// Appends the rejections to the operation's message, and publishes an event if they are new.
pub(crate) fn report_refusals(p: &mut Planner<'_>) {
    let refused = summary(&p.view);
    if let Some(operation) = &mut p.status.operation {
        let waits_for = operation.message.split(REFUSED).next().unwrap_or_default();
        let message = match &refused {
            Some((_, text)) => format!("{waits_for}{REFUSED}{text}"),
            None => waits_for.to_owned(),
        };
        operation.message = message.chars().take(512).collect();
    }
    let Some((_, text)) = refused else { return };
    if p.view.observation.status.condition(CONDITION).is_none_or(|known| known.message != text) {
        p.emit_event(Reason::ObjectRefused, None, text);
    }
}
