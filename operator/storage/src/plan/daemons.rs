//! Keeps a StatefulSet for each daemon, and repairs the daemons that are down. Nothing here stops a running OSD.

use moncluster_api::storage::PodSettings;
use serde_json::json;

use super::Planner;
use super::image::Target;
use crate::manifest::{EXIT_REFUSED, START, Template};
use crate::{Action, Daemon, DaemonKind, ObjectKind};

impl Planner<'_> {
    pub(super) fn plan_daemons(&mut self, image: &Target) {
        for daemon in self.all_wanted() {
            self.start_or_repair(daemon, image);
        }
        for kind in [DaemonKind::Mgr, DaemonKind::Mds] {
            self.remove_surplus(kind);
            self.leave_dead_nodes(kind);
        }
    }

    pub(super) fn revision(&self, daemon: Daemon, image: &Target, settings: &PodSettings) -> String {
        self.manifests.revision(self.template(daemon, image, settings))
    }

    pub(super) fn apply_set(&self, daemon: Daemon, image: &Target) -> Action {
        let leaving: Vec<_> =
            self.osds.values().filter(|osd| !osd.counts()).map(|osd| osd.daemon()).collect();
        let manifest = self.manifests.stateful_set(
            self.template(daemon, image, &self.settings()),
            &self.spread(daemon),
            &leaving,
        );
        Action::Apply { kind: ObjectKind::StatefulSet, manifest }
    }

    /// Returns whether the daemon has a pod with another template, an old key, or a smaller store than its volume allows.
    pub(super) fn has_outdated_pod(&self, daemon: Daemon, image: &Target) -> bool {
        self.seen.pods.get(&daemon).is_some_and(|pod| {
            !self.has_template(daemon, image)
                || self.needs_restart_to_grow(daemon)
                || self.seen.secrets.get(&daemon).is_some_and(|secret| secret.stale_pod == pod.uid)
        })
    }

    /// Returns whether the daemon has a pod with the image and the settings in effect.
    pub(super) fn has_template(&self, daemon: Daemon, image: &Target) -> bool {
        let pod = self.seen.pods.get(&daemon);
        pod.is_some_and(|pod| {
            self.manifests.has_template(pod, self.template(daemon, image, &self.settings()))
        })
    }

    fn template<'b>(&'b self, daemon: Daemon, image: &'b Target, settings: &'b PodSettings) -> Template<'b> {
        Template { daemon, image: &image.source, settings, claim: self.osd(daemon).and_then(|osd| osd.claim) }
    }

    fn start_or_repair(&mut self, daemon: Daemon, image: &Target) {
        let entity = daemon.entity(self.name);
        let Some(set) = self.seen.sets.get(&daemon).filter(|set| set.replicas == 1) else {
            return self.out.change(
                "DaemonCreated",
                format!("starting {entity}"),
                vec![self.apply_set(daemon, image)],
            );
        };
        let reference = image.source.reference();
        let is_next = |(other, set): (&Daemon, &crate::SetFact)| {
            other.kind >= daemon.kind
                || set.image == reference
                || self.osd(*other).is_some_and(|it| !it.should_run())
        };
        if set.image != reference && !(self.seen.sets.iter().all(is_next) && self.can_upgrade(daemon.kind)) {
            return;
        }
        let pod = self.seen.pods.get(&daemon).filter(|pod| pod.deleted.is_none());
        // An earlier task updates the Secret. A pod that is left until the next reconcile may be up by then.
        let keys = self.seen.secrets.get(&daemon).zip(self.key(daemon));
        let has_old_key = keys.is_some_and(|(secret, key)| secret.fingerprint != key.fingerprint);
        let spread = self.spread(daemon).revision();
        let has_revision = set.revision == self.revision(daemon, image, &self.settings());
        let is_current = has_revision
            && set.spread == spread
            && !set.needs_owner
            && self.manifests.has_additions(set, &self.settings(), daemon.kind);
        // The constraints of a pod matter only until it has a node.
        match pod.filter(|pod| {
            has_old_key
                || self.has_outdated_pod(daemon, image)
                || (pod.node.is_none() && pod.spread != spread)
                // Earlier scripts do not tell a blank volume from the disk of another OSD.
                || (pod.script != START && pod.failure().is_some_and(|(code, _)| code == EXIT_REFUSED))
        }) {
            // The daemon serves nothing, so a new pod costs no availability.
            Some(pod) if self.registered_ip(daemon).is_none() || pod.node.is_none() => {
                let delete = Action::delete(ObjectKind::Pod, self.pod_name(daemon), &pod.uid);
                let message = format!("recreating the outdated pod of {entity}, which is down");
                self.out.change("PodRecreated", message, vec![self.apply_set(daemon, image), delete]);
            }
            // The rollout writes a new template when it is this daemon's turn.
            Some(_) if !has_revision && !self.has_template(daemon, image) => {}
            Some(_) | None if !is_current => self.out.act(self.apply_set(daemon, image)),
            Some(_) | None => {}
        }
    }

    /// Removes the managers or MDS daemons beyond the spec's count, once the others can take over.
    fn remove_surplus(&mut self, kind: DaemonKind) {
        let wanted = self.wanted(kind);
        let are_up = wanted.iter().all(|daemon| self.is_up(*daemon));
        // Standbys serve any file system, also one that an administrator created.
        let is_needed = wanted.is_empty() && !self.ceph.filesystems.is_empty();
        for (daemon, set) in self.seen.sets.iter().filter(|(it, _)| it.kind == kind && !wanted.contains(it)) {
            let (name, entity) = (daemon.object_name(self.name), daemon.entity(self.name));
            if is_needed {
                self.out.block(
                    "MdsInUse",
                    format!("{entity} is kept for a file system: name it in spec.filesystem"),
                );
            } else if are_up || !self.is_up(*daemon) {
                // The StatefulSet is last, because it is the record that the rest exists.
                let actions = vec![
                    Action::Command(json!({"prefix": "auth rm", "entity": entity})),
                    Action::delete(ObjectKind::Secret, name.clone(), ""),
                    Action::delete(ObjectKind::StatefulSet, name, &set.uid),
                ];
                self.out.change("DaemonRemoved", format!("removing {entity}"), actions);
            }
        }
    }

    /// A StatefulSet does not replace a pod on a dead node. For a manager or MDS that is safe, because it has no
    /// volume, and the monitors blocklist a replaced one.
    fn leave_dead_nodes(&mut self, kind: DaemonKind) {
        for (daemon, pod) in self.seen.pods.iter().filter(|(daemon, _)| daemon.kind == kind) {
            if pod.deleted.is_some_and(|at| self.seen.now >= at)
                && self.node(*daemon).is_some_and(|it| !it.ready)
            {
                let delete = Action::ForceDelete { name: self.pod_name(*daemon), uid: pod.uid.clone() };
                let message = format!("moving {} off its dead node", daemon.entity(self.name));
                self.out.change("PodForceDeleted", message, vec![delete]);
            }
        }
    }
}
