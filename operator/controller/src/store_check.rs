//! Starts and observes the check of whether a monitor's store outlasts a reboot.
//!
//! Only a process in the monitor's pod sees what the kubelet has mounted. An ephemeral container gets there without a
//! restart, and the pod's status keeps its result.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Patch, PatchParams};
use moncluster_api::MemberName;
use moncluster_plan::{PodFact, StoreCheck, Target};
use serde_json::json;
use tokio::time::{Duration, Instant};

use crate::build::{self, STORE_CHECK};
use crate::error::{Error, api_error};
use crate::host_disk::EXIT_VOLATILE;
use crate::observe::START_ERRORS;
use crate::worker::Worker;

/// Delay before a rejected check is requested again.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);

impl Worker {
    pub(crate) fn add_store_checks(&mut self, pods: &mut BTreeMap<MemberName, PodFact>) {
        self.state.rejected_checks.retain(|_, (at, _)| at.elapsed() < RETRY_INTERVAL);
        for (member, fact) in pods.iter_mut().filter(|(member, _)| self.is_on_node_path(member)) {
            let pod = self.context.watches.pods.get(self.namespace(), &self.names().pod(member));
            let pod = pod.filter(|pod| pod.metadata.uid.as_ref() == Some(&fact.uid));
            let rejected =
                self.state.rejected_checks.get(&fact.uid).map(|(_, why)| StoreCheck::Impossible(why.clone()));
            fact.store_check = pod.as_deref().and_then(started_check).or(rejected).unwrap_or(StoreCheck::Due);
        }
    }

    /// Returns whether a member's volume is a path on its node. A CSI driver answers for its own volumes.
    fn is_on_node_path(&self, member: &MemberName) -> bool {
        let watches = &self.context.watches;
        let claim = watches.claims.get(self.namespace(), &self.names().claim(member));
        let volume = claim.and_then(|it| watches.volumes.get("", it.spec.as_ref()?.volume_name.as_ref()?));
        volume
            .is_some_and(|it| it.spec.as_ref().is_some_and(|it| it.local.is_some() || it.host_path.is_some()))
    }

    pub(crate) async fn check_store(&mut self, member: &MemberName, target: &Target) -> Result<(), Error> {
        let name = self.names().pod(member);
        let change = Patch::Strategic(json!({
            "metadata": {"uid": target.uid},
            "spec": {"ephemeralContainers": [build::store_check(&self.context.defaults)]},
        }));
        let (api, params) = (self.api::<Pod>(), PatchParams::default());
        let patched = api.patch_subresource("ephemeralcontainers", &name, &params, &change).await;
        match patched.map_err(api_error(format!("cannot add a container to pod {name}"))) {
            Ok(pod) => self.context.watches.pods.record_write(pod),
            Err(error) => match error.refusal() {
                // A policy against ephemeral containers must not stop healing.
                Some((why, true)) => {
                    drop(self.state.rejected_checks.insert(target.uid.clone(), (Instant::now(), why)))
                }
                Some((_, false)) | None => return Err(error),
            },
        }
        Ok(())
    }
}

fn started_check(pod: &Pod) -> Option<StoreCheck> {
    pod.spec.as_ref()?.ephemeral_containers.as_ref()?.iter().find(|it| it.name == STORE_CHECK)?;
    let mut statuses = pod.status.iter().flat_map(|it| it.ephemeral_container_statuses.iter().flatten());
    let state =
        statuses.find(|it| it.name == STORE_CHECK).and_then(|it| it.state.clone()).unwrap_or_default();
    let error = state.waiting.and_then(|it| it.reason).filter(|it| START_ERRORS.contains(&it.as_str()));
    Some(match (state.terminated.map(|it| it.exit_code), error) {
        (Some(0), _) => StoreCheck::Passed,
        (Some(code), _) if code == i32::from(EXIT_VOLATILE) => StoreCheck::Volatile,
        (Some(code), _) => {
            StoreCheck::Impossible(format!("the container {STORE_CHECK} exited with code {code}"))
        }
        (None, Some(why)) => StoreCheck::Impossible(format!("the container {STORE_CHECK} has {why}")),
        (None, None) => StoreCheck::Running,
    })
}
