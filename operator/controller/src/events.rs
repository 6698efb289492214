//! Publishes decisions as Kubernetes events.

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event as KubeEvent;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Resource;
use kube::api::{ObjectMeta, PostParams};
use moncluster_api::{MonCluster, label};
use moncluster_plan::{Event, EventKind};
use tokio::time::{Duration, Instant};

use crate::worker::Worker;

/// The same event is not repeated within this time.
const DEDUP_INTERVAL: Duration = Duration::from_secs(600);
/// Maximum length of an event's note, which the API server limits.
const NOTE_BYTES_MAX: usize = 1000;

impl Worker {
    /// Publishes events. Failures are only logged.
    pub(crate) async fn publish(&mut self, object: &MonCluster, events: &[Event]) {
        for event in events {
            let text = match &event.member {
                Some(member) => format!("mon.{member}: {}", event.message),
                None => event.message.clone(),
            };
            let (is_warning, reason) =
                (event.reason.kind() == EventKind::Warning, format!("{:?}", event.reason));
            self.publish_event(object.object_ref(&()), is_warning, &reason, text).await;
        }
    }

    /// Logs one event, and publishes it unless that was done recently.
    pub(crate) async fn publish_event(
        &mut self,
        object: ObjectReference,
        is_warning: bool,
        reason: &str,
        text: String,
    ) {
        tracing::info!(namespace = self.namespace(), cluster = self.name(), %reason, "{text}");
        self.state.published_events.retain(|_, at| at.elapsed() < DEDUP_INTERVAL);
        if self.state.published_events.insert(text.clone(), Instant::now()).is_some() {
            return;
        }
        let event = self.build_event(object, is_warning, reason, text);
        if let Err(error) = self.api::<KubeEvent>().create(&PostParams::default(), &event).await {
            tracing::warn!(%error, "cannot publish an event");
        }
    }

    fn build_event(
        &self,
        object: ObjectReference,
        is_warning: bool,
        reason: &str,
        mut note: String,
    ) -> KubeEvent {
        if note.len() > NOTE_BYTES_MAX {
            note.truncate(note.floor_char_boundary(NOTE_BYTES_MAX));
        }
        KubeEvent {
            metadata: ObjectMeta {
                name: Some(format!("{}.{}", self.name(), uuid::Uuid::new_v4().simple())),
                namespace: Some(self.namespace().to_owned()),
                ..ObjectMeta::default()
            },
            action: Some(reason.into()),
            reason: Some(reason.into()),
            note: Some(note),
            type_: Some(if is_warning { "Warning" } else { "Normal" }.into()),
            event_time: Some(MicroTime(self.context.clock.now())),
            regarding: Some(object),
            reporting_controller: Some(label::FIELD_OWNER.into()),
            reporting_instance: Some(self.context.identity.to_string()),
            ..KubeEvent::default()
        }
    }
}
