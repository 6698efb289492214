//! Checks a new image in a pod of its own, before any daemon gets it.

use std::time::Duration;

use moncluster_api::storage::ImageStatus;
use moncluster_api::{CephRelease, ImageSpec, label};

use super::Planner;
use crate::{Action, ObjectKind, Version};

/// Age at which a version pod without a result is replaced. It may have failed for a passing reason.
const RETRY_INTERVAL: Duration = Duration::from_secs(600);

/// The image that the daemons should run.
pub(super) struct Target {
    pub(super) source: ImageSpec,
    pub(super) version: Version,
}

impl Planner<'_> {
    pub(super) fn target(&self) -> Option<Target> {
        let image = self.out.status.image.as_ref()?;
        Some(Target { source: image.source.clone(), version: Version::parse(&image.version)? })
    }

    pub(super) fn check_image(&mut self) {
        let is_accepted = self.target().is_some_and(|target| target.source == self.spec.image);
        let reference = self.spec.image.reference();
        if !is_accepted {
            self.out.wait("CheckingImage", format!("reading the Ceph version of {reference}"));
        }
        let manifest = self.manifests.version_pod(&self.settings());
        let Some(pod) = &self.seen.version_pod else {
            if !is_accepted {
                self.out.act(Action::Apply { kind: ObjectKind::Pod, manifest });
            }
            return;
        };
        let version =
            pod.exit.as_ref().filter(|(code, _)| *code == 0).and_then(|(_, line)| Version::parse(line));
        let is_old = pod.created.is_some_and(|at| self.seen.now.since(at) >= RETRY_INTERVAL);
        let is_outdated = manifest["metadata"]["labels"][label::REVISION] != pod.revision.as_str();
        if is_accepted || is_outdated || (version.is_none() && is_old) {
            return self
                .out
                .act(Action::ForceDelete { name: self.manifests.names.version_pod(), uid: pod.uid.clone() });
        }
        let Some(version) = version else {
            if let Some(problem) = pod.problem() {
                self.out.block(
                    "ImageRefused",
                    format!("{reference} does not run, and no daemon gets it: {problem}"),
                );
            }
            return;
        };
        match self.check_version(version) {
            Err(why) => self.out.block("ImageRefused", format!("{reference} has Ceph {version}, but {why}")),
            Ok(()) if self.out.is_frozen() => {}
            Ok(()) => {
                let source = self.spec.image.clone();
                self.out.status.image = Some(ImageStatus { source, version: version.to_string() });
            }
        }
    }

    fn check_version(&self, version: Version) -> Result<(), String> {
        let ceph = self.ceph;
        let release = CephRelease::from_number(version.0).ok_or("the monitors support Ceph 16 to 20")?;
        if version.0 > ceph.mon_release {
            return Err(format!(
                "monitors are upgraded first: set spec.release of the MonCluster to {release}"
            ));
        }
        let used = ceph.osd_versions.iter().copied().chain(self.target().map(|target| target.version));
        if let Some(newest) = used.max().filter(|newest| newest.0 > version.0) {
            return Err(format!("daemons cannot be downgraded from {newest}"));
        }
        if let Some(required) = ceph.require_osd_release {
            if release < required {
                return Err(format!(
                    "the cluster requires {required}: use a newer image, or a new MonCluster with spec.release: {release}"
                ));
            }
            if release > required.furthest_upgrade() {
                return Err(format!(
                    "OSDs must be upgraded from {required} to {} first",
                    required.furthest_upgrade()
                ));
            }
        }
        let has_new_key = |daemon: &crate::Daemon| self.key(*daemon).is_some_and(|key| key.is_aes256k);
        let uses_aes256k = ceph.ciphers.service_aes256k
            || ceph.ciphers.forbids_aes
            || self.all_wanted().iter().any(has_new_key);
        if uses_aes256k && !version.has_aes256k() {
            return Err(
                "the cluster uses the cephx key type aes256k, which needs 19.2.6, or 20.2.4 or later".into(),
            );
        }
        Ok(())
    }
}
