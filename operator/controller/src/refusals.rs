//! Tracks actions that the API server rejected. They are reported in the status, because only an administrator can
//! change a quota, a policy or a webhook, and the operator's log is rarely read.

use std::collections::BTreeMap;

use moncluster_api::MemberName;
use moncluster_plan::{Action, Refusal, Target};
use serde_json::json;
use tokio::time::{Duration, Instant};

use crate::error::Error;

/// Rejections by action.
#[derive(Debug, Default)]
pub(crate) struct Refusals(BTreeMap<String, Refused>);

#[derive(Debug)]
struct Refused {
    text: String,
    is_taken: bool,
    /// Whether a retry can succeed only after an administrator changes something.
    is_final: bool,
    since: Instant,
    last: Instant,
}

/// Retry interval of non-urgent actions.
const RETRY_INTERVAL: Duration = Duration::from_secs(15);
/// Retry interval of evictions, as that of `kubectl drain`.
const EVICTION_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Delay before a possibly transient rejection is reported.
const REPORT_DELAY: Duration = Duration::from_secs(10);
/// A rejection expires if the action is not retried for this long. Actions that are still needed are retried at
/// least every 30 s.
const EXPIRY: Duration = Duration::from_secs(90);

impl Refusals {
    /// Records the result of an action.
    pub(crate) fn record(&mut self, action: &Action, outcome: &Result<(), Error>) {
        let key = action_key(action);
        let now = Instant::now();
        match outcome {
            Ok(()) => drop(self.0.remove(&key)),
            Err(error) => {
                let Some((text, is_final)) = error.refusal() else { return };
                let since = self.0.get(&key).map_or(now, |known| known.since);
                self.0.insert(
                    key,
                    Refused {
                        text,
                        is_taken: matches!(error, Error::NameTaken(_)),
                        is_final,
                        since,
                        last: now,
                    },
                );
            }
        }
    }

    /// Returns whether the action was rejected recently, in which case other actions go first.
    pub(crate) fn is_recent(&self, action: &Action) -> bool {
        self.0.get(&action_key(action)).is_some_and(|refused| refused.last.elapsed() < RETRY_INTERVAL)
    }

    /// Returns whether a member's eviction was just refused. A budget often opens within seconds.
    pub(crate) fn is_eviction_refused(&self, member: &MemberName) -> bool {
        let eviction = Action::EvictPod { member: member.clone(), target: Target::default() };
        self.0.get(&action_key(&eviction)).is_some_and(|it| it.last.elapsed() < EVICTION_RETRY_INTERVAL)
    }

    /// Returns the rejections to report.
    pub(crate) fn reportable(&mut self) -> impl Iterator<Item = Refusal> {
        self.0.retain(|_, refused| refused.last.elapsed() < EXPIRY);
        let counts = |refused: &&Refused| refused.is_final || refused.since.elapsed() >= REPORT_DELAY;
        self.0
            .values()
            .filter(counts)
            .map(|refused| Refusal { taken: refused.is_taken, message: refused.text.clone() })
    }
}

/// Returns a key that identifies an action and its object, without the version.
fn action_key(action: &Action) -> String {
    let words = json!(action);
    let words = ["do", "kind", "member"].map(|field| words[field].as_str().unwrap_or_default());
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::api_error;

    fn answer(code: u16) -> Result<(), Error> {
        let status = kube::core::Status { code, message: "exceeded quota".into(), ..Default::default() };
        Err(api_error("cannot make it")(kube::Error::Api(Box::new(status))))
    }

    #[tokio::test(start_paused = true)]
    async fn rejection_is_reported_until_success_or_expiry() {
        let action = |name: &str| Action::ApplyService {
            member: name.parse().unwrap(),
            ip: None,
            expose: None,
            fenced: false,
        };
        let mut refusals = Refusals::default();
        let count = |refusals: &mut Refusals| refusals.reportable().count();
        refusals.record(&action("a"), &answer(403));
        refusals.record(&action("b"), &answer(500));
        refusals.record(&action("c"), &answer(409));
        assert_eq!(count(&mut refusals), 1, "a 500 may be transient, and a conflict is not a rejection");
        assert!(refusals.is_recent(&action("a")) && !refusals.is_recent(&action("c")));
        tokio::time::advance(RETRY_INTERVAL).await;
        assert!(!refusals.is_recent(&action("a")));
        refusals.record(&action("b"), &answer(500));
        assert_eq!(count(&mut refusals), 2);
        refusals.record(&action("a"), &Ok(()));
        assert_eq!(count(&mut refusals), 1);
        tokio::time::advance(EXPIRY).await;
        assert_eq!(count(&mut refusals), 0);
    }
}
