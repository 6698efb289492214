//! The data shown on the status screen.

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use moncluster_api::storage::{CephStorage, CephStorageStatus};
use moncluster_api::{Moment, MonClusterStatus, label};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Screen {
    pub(crate) now: Moment,
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) replicas: u32,
    #[serde(default)]
    pub(crate) paused: bool,
    pub(crate) status: MonClusterStatus,
    /// Disruptions that the PodDisruptionBudget allows now; `None` without a PDB.
    #[serde(default)]
    pub(crate) disruptions_allowed: Option<u32>,
    #[serde(default)]
    pub(crate) pods: Vec<PodLine>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) storage: Option<Storage>,
    #[serde(skip)]
    pub(crate) storage_error: Option<StorageError>,
}

/// The cluster's CephStorage.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Storage {
    pub(crate) name: String,
    pub(crate) paused: bool,
    pub(crate) status: CephStorageStatus,
}

impl Storage {
    pub(crate) fn of(storage: CephStorage) -> Self {
        Self {
            name: storage.name_any(),
            paused: storage.spec.paused,
            status: storage.status.unwrap_or_default(),
        }
    }
}

/// Why the CephStorages could not be listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StorageError {
    pub(crate) is_forbidden: bool,
    pub(crate) message: String,
}

impl StorageError {
    pub(crate) fn of(error: &kube::Error) -> Self {
        let is_forbidden =
            matches!(error, kube::Error::Api(status) if status.code == http::StatusCode::FORBIDDEN);
        let message = if is_forbidden { "you may not list CephStorages".into() } else { error.to_string() };
        Self { is_forbidden, message }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PodLine {
    pub(crate) name: String,
    pub(crate) member: String,
    pub(crate) state: String,
    pub(crate) restarts: i32,
    #[serde(skip)]
    pub(crate) is_ready: bool,
    /// Why its monitor does not run, according to Kubernetes.
    #[serde(skip)]
    pub(crate) problem: Option<String>,
    #[serde(skip)]
    pub(crate) admin_port: Option<u16>,
}

impl PodLine {
    pub(crate) fn of(pod: &Pod) -> Option<Self> {
        let status = pod.status.clone().unwrap_or_default();
        let container = status.container_statuses.unwrap_or_default().into_iter().next();
        let waiting = container.as_ref().and_then(|one| one.state.as_ref()?.waiting.as_ref()?.reason.clone());
        let state = match pod.metadata.deletion_timestamp {
            Some(_) => "Terminating".into(),
            None => waiting.or(status.phase).unwrap_or_else(|| "Unknown".into()),
        };
        Some(Self {
            name: pod.metadata.name.clone()?,
            member: pod.metadata.labels.as_ref()?.get(label::MEMBER)?.clone(),
            state,
            problem: why_not_running(pod),
            is_ready: status.conditions.iter().flatten().any(|it| it.type_ == "Ready" && it.status == "True"),
            restarts: container.map_or(0, |one| one.restart_count),
            admin_port: moncluster_api::admin_port(pod),
        })
    }
}

fn why_not_running(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let mut conditions = status.conditions.iter().flatten();
    if let Some(failed) = conditions.find(|it| it.type_ == "PodScheduled" && it.status == "False") {
        return Some(format!("its pod has no node: {}", failed.message.as_deref().unwrap_or_default()));
    }
    let container = status.container_statuses.iter().flatten().find(|it| it.name == "mon");
    let Some((container, state)) = container.and_then(|it| Some((it, it.state.as_ref()?))) else {
        return Some("its pod has not started".into());
    };
    let waiting = state.waiting.as_ref().and_then(|it| it.reason.as_deref());
    let last = container.last_state.as_ref().filter(|_| waiting == Some("CrashLoopBackOff"));
    match state.terminated.as_ref().or_else(|| last?.terminated.as_ref()) {
        // The kubelet reports this for the containers from before a reboot.
        Some(end) if end.reason.as_deref() == Some("Unknown") => Some("its pod has not started again".into()),
        Some(end) => {
            let line = end.message.as_ref().and_then(|it| it.trim().lines().last()).or(end.reason.as_deref());
            Some(format!("it has exited with code {}: {}", end.exit_code, line.unwrap_or_default()))
        }
        None => waiting.map(|reason| format!("its pod waits: {reason}")),
    }
}

impl Screen {
    /// Formats the time since `then`, in the largest unit that is precise enough.
    pub(crate) fn ago(&self, then: Moment) -> String {
        format_duration(self.now.since(then).as_secs())
    }

    pub(crate) fn until(&self, then: Moment) -> String {
        format_duration(then.since(self.now).as_secs())
    }
}

fn format_duration(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7_200 => format!("{}m", seconds / 60),
        7_200..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}
