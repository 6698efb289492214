//! Publishes decisions as Kubernetes events of the MonCluster.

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
        self.state.published_events.retain(|_, at| at.elapsed() < DEDUP_INTERVAL);
        for event in events {
            let text = match &event.member {
                Some(member) => format!("mon.{member}: {}", event.message),
                None => event.message.clone(),
            };
            tracing::info!(namespace = self.namespace(), cluster = self.name(), reason = ?event.reason, "{text}");
            if self.state.published_events.insert(text.clone(), Instant::now()).is_some() {
                continue;
            }
            let event = self.build_event(object, event, &text);
            if let Err(error) = self.api::<KubeEvent>().create(&PostParams::default(), &event).await {
                tracing::warn!(%error, "cannot publish an event");
            }
        }
    }

    fn build_event(&self, object: &MonCluster, event: &Event, text: &str) -> KubeEvent {
        let reason = format!("{:?}", event.reason);
        let mut note = text.to_owned();
        if note.len() > NOTE_BYTES_MAX {
            note.truncate(note.floor_char_boundary(NOTE_BYTES_MAX));
        }
        KubeEvent {
            metadata: ObjectMeta {
                name: Some(format!("{}.{}", self.name(), uuid::Uuid::new_v4().simple())),
                namespace: Some(self.namespace().to_owned()),
                ..ObjectMeta::default()
            },
            action: Some(reason.clone()),
            reason: Some(reason),
            note: Some(note),
            type_: Some(match event.reason.kind() {
                EventKind::Normal => "Normal".into(),
                EventKind::Warning => "Warning".into(),
            }),
            event_time: Some(MicroTime(self.context.clock.now())),
            regarding: Some(object.object_ref(&())),
            reporting_controller: Some(label::FIELD_OWNER.into()),
            reporting_instance: Some(self.context.identity.to_string()),
            ..KubeEvent::default()
        }
    }
}
