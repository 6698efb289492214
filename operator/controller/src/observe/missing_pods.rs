//! Detects members whose StatefulSet cannot create its pod. When a quota or a policy rejects the pod, only an event
//! of the StatefulSet reports it.

use std::collections::BTreeMap;

use k8s_openapi::api::events::v1::Event;
use kube::api::{Api, ListParams};
use moncluster_api::MemberName;
use moncluster_plan::{PodFact, Refusal, StatefulSetFact};
use tokio::time::{Duration, Instant};

use crate::error::{Error, api_error};
use crate::worker::Worker;

/// State of a missing pod.
#[derive(Debug)]
pub(crate) struct MissingPod {
    since: Instant,
    last_checked: Option<Instant>,
    why: Option<String>,
}

/// Time within which a pod is created, unless it is rejected.
const POD_CREATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval between reads of the StatefulSet's events.
const EVENT_POLL_INTERVAL: Duration = Duration::from_secs(15);

impl Worker {
    /// Returns the reasons for pods that the API server rejects.
    pub(super) async fn refused_pods(
        &mut self,
        sets: &BTreeMap<MemberName, StatefulSetFact>,
        pods: &BTreeMap<MemberName, PodFact>,
    ) -> Vec<Refusal> {
        let lacks = |name: &MemberName, set: &StatefulSetFact| {
            !pods.contains_key(name) && !set.deleting && set.replicas > 0
        };
        self.state.missing_pods.retain(|name, _| sets.get(name).is_some_and(|set| lacks(name, set)));
        for (name, set) in sets.iter().filter(|(name, set)| lacks(name, set)) {
            let new = MissingPod { since: Instant::now(), last_checked: None, why: None };
            let known = self.state.missing_pods.entry(name.clone()).or_insert(new);
            let is_due = known.last_checked.is_none_or(|at| at.elapsed() >= EVENT_POLL_INTERVAL);
            if known.since.elapsed() < POD_CREATION_TIMEOUT || !is_due {
                continue;
            }
            known.last_checked = Some(Instant::now());
            let why = self.failure_to_create(name, &set.uid).await;
            // The reason is only informational, so the observation continues without it.
            let why =
                why.inspect_err(|error| tracing::warn!(%error, "cannot determine why a pod is missing"));
            if let Some(known) = self.state.missing_pods.get_mut(name) {
                known.why = why.ok().flatten();
            }
        }
        let messages = self.state.missing_pods.values().filter_map(|known| known.why.clone());
        messages.map(|message| Refusal { taken: false, message }).collect()
    }

    async fn failure_to_create(&self, member: &MemberName, uid: &str) -> Result<Option<String>, Error> {
        let set = self.names().member(member);
        let api: Api<Event> = self.api();
        let failures = ListParams::default().fields(&format!("regarding.name={set},reason=FailedCreate"));
        let what = format!("cannot read the events of StatefulSet {set}");
        let events = api.list(&failures).await.map_err(api_error(what))?;
        let of_it = events
            .items
            .into_iter()
            .filter(|event| event.regarding.as_ref().and_then(|it| it.uid.as_deref()) == Some(uid));
        let version = |event: &Event| {
            event.metadata.resource_version.as_ref().and_then(|version| version.parse::<u64>().ok())
        };
        Ok(of_it.max_by_key(version).and_then(|event| event.note))
    }
}
