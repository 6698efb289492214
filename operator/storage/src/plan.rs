//! The order of the planner's steps, and what they share.

mod budget;
mod crush;
mod csi;
mod daemons;
mod deletion;
mod disk;
mod driver;
mod growth;
mod image;
mod keys;
mod maintenance;
mod osds;
mod output;
mod pools;
mod rejoin;
mod removal;
mod report;
mod restore;
mod rollout;
mod spread;

use std::collections::BTreeMap;

use moncluster_api::Invalid;
use moncluster_api::storage::{CephStorageSpec, FailureDomain};
use serde_json::{Value, json};

use self::osds::Osd;
use self::output::Output;
use crate::manifest::Manifests;
use crate::{Action, Ceph, Daemon, DaemonKind, Decision, NodeFact, ObjectKind, Observation, Query};

/// Decides what to do. The same observation yields the same decision.
pub fn plan(seen: &Observation) -> Decision {
    let (spec, manifests) = (&seen.storage.spec, Manifests::new(seen));
    let mut out = Output::new(seen);
    if let Some((_, older)) = seen.storages.iter().min().filter(|(_, name)| name != manifests.names.storage) {
        let message =
            format!("the CephStorage {older} already uses the MonCluster {}: delete one", spec.cluster);
        return out.finish_without_ceph("Conflict", &message);
    }
    deletion::plan_guards(seen, &mut out);
    driver::report(seen, &mut out);
    if spec.paused {
        out.freeze("Paused", "spec.paused is set".into());
    }
    if let Err(Invalid(lines)) = spec.validate() {
        out.freeze("InvalidSpec", lines.join("; "));
    }
    if let Some(config) = &seen.cluster.csi_config {
        out.maintain(ObjectKind::ConfigMap, manifests.csi_config(config));
    }
    // Running daemons need their policies also while the monitors do not answer. The ports are the MonCluster's.
    if seen.cluster.guard.is_some() {
        let wanted = if spec.network.policies {
            manifests.network_policies(&seen.cluster.ports).into()
        } else {
            Vec::new()
        };
        out.keep_exactly(ObjectKind::NetworkPolicy, wanted, &seen.policies);
    }
    if seen.cluster.hibernated {
        for (daemon, set) in seen.sets.iter().filter(|(daemon, _)| !seen.holds_deleted_claim(**daemon)) {
            let name = daemon.object_name(manifests.names.storage);
            let message = format!("stopping {name} for the MonCluster's hibernation");
            out.change("Hibernating", message, vec![Action::delete(ObjectKind::StatefulSet, name, &set.uid)]);
        }
        budget::close(seen, &mut out);
        let kept = seen.why_osd_keeps_running().map_or_else(String::new, |why| format!("; {why}"));
        return out.finish_without_ceph("Hibernated", &format!("the MonCluster is hibernated{kept}"));
    }
    let ceph = match &seen.ceph {
        Ok(ceph) => ceph,
        Err(why) => {
            budget::close(seen, &mut out);
            return out.finish_without_ceph("MonitorsUnavailable", why);
        }
    };
    let mut planner = Planner {
        seen,
        spec,
        ceph,
        manifests,
        name: manifests.names.storage,
        osds: osds::list(seen, ceph),
        out,
    };
    planner.run();
    planner.out.finish()
}

/// The state of one decision while Ceph's state is known.
struct Planner<'a> {
    seen: &'a Observation,
    spec: &'a CephStorageSpec,
    ceph: &'a Ceph,
    manifests: Manifests<'a>,
    /// Name of the CephStorage.
    name: &'a str,
    osds: BTreeMap<u32, Osd<'a>>,
    out: Output<'a>,
}

impl<'a> Planner<'a> {
    fn run(&mut self) {
        if self.is_osd_map_paused() {
            self.report_paused_osd_map();
        }
        if self.ceph.checks.contains("FS_RESTORE_PAUSED") {
            let message = "a file system is not joinable after a restore: see ceph health detail";
            self.out.block("RestorePaused", message.into());
        }
        self.track_clean_pgs();
        self.choose_failure_domain();
        self.find_pools();
        self.plan_budgets();
        self.plan_noout();
        self.check_image();
        self.plan_removals();
        if let Some(image) = self.target()
            && self.import_maps(&image)
        {
            self.plan_maintenance();
            self.check_rollback(&image);
            self.plan_moves();
            self.plan_osds();
            self.plan_keys(&image);
            self.plan_daemons(&image);
            self.plan_metrics();
            self.plan_crush();
            if !self.plan_spread() {
                self.plan_rollout(&image);
            }
            self.plan_growth();
            self.plan_pools();
            self.plan_csi();
        }
        self.plan_mutes();
        self.report();
    }

    /// Returns the daemons that should run.
    fn wanted(&self, kind: DaemonKind) -> Vec<Daemon> {
        let count = match kind {
            DaemonKind::Osd => {
                return self.osds.values().filter(|osd| osd.should_run()).map(Osd::daemon).collect();
            }
            DaemonKind::Mgr => self.spec.managers.count,
            DaemonKind::Mds if self.spec.filesystem.is_none() && self.out.status.filesystem.is_none() => 0,
            DaemonKind::Mds => self.spec.mds.count,
        };
        (0..count).map(|index| Daemon { kind, index }).collect()
    }

    fn all_wanted(&self) -> Vec<Daemon> {
        DaemonKind::ALL.into_iter().flat_map(|kind| self.wanted(kind)).collect()
    }

    fn osd(&self, daemon: Daemon) -> Option<&Osd<'a>> {
        self.osds.get(&daemon.index).filter(|_| daemon.kind == DaemonKind::Osd)
    }

    /// Returns the address under which Ceph knows a daemon as running.
    fn registered_ip(&self, daemon: Daemon) -> Option<&'a String> {
        match self.osd(daemon) {
            Some(osd) => osd.map.filter(|it| it.up).map(|it| &it.ip),
            None => self.ceph.daemons.get(&daemon.entity(self.name)).map(|it| &it.ip),
        }
    }

    /// Returns whether Kubernetes and Ceph agree that the daemon's current pod runs.
    fn is_up(&self, daemon: Daemon) -> bool {
        let both = self.seen.pods.get(&daemon).zip(self.registered_ip(daemon));
        both.is_some_and(|(pod, ip)| pod.ready && pod.deleted.is_none() && pod.ips.contains(ip))
    }

    fn is_active(&self, daemon: Daemon) -> bool {
        self.ceph.daemons.get(&daemon.entity(self.name)).is_some_and(|it| it.active)
    }

    /// Returns the name of the daemon's node. For an OSD without one, that is the node on which it last ran.
    fn node_name(&self, daemon: Daemon) -> Option<&'a String> {
        let current = self.seen.pods.get(&daemon).and_then(|pod| pod.node.as_ref());
        current.or_else(|| self.osd(daemon)?.previous?.node.as_ref())
    }

    fn node(&self, daemon: Daemon) -> Option<&'a NodeFact> {
        self.seen.nodes.get(self.node_name(daemon)?)
    }

    fn pod_name(&self, daemon: Daemon) -> String {
        format!("{}-0", daemon.object_name(self.name))
    }

    fn failure_domain(&self) -> FailureDomain {
        self.out.status.failure_domain.unwrap_or(self.spec.failure_domain)
    }

    /// Returns Ceph's answer, or asks the controller for it.
    fn ask(&mut self, query: Query) -> Result<(), String> {
        self.seen.answers.get(&query).cloned().unwrap_or_else(|| {
            self.out.queries.push(query);
            Err("Ceph has not answered yet".into())
        })
    }

    /// Adds a task of one command.
    fn command(&mut self, reason: &str, message: String, command: Value) {
        self.out.change(reason, message, vec![Action::Command(command)]);
    }

    /// Enables the managers' Prometheus module. One that an administrator has enabled is not disabled.
    fn plan_metrics(&mut self) {
        let was_wanted = self.out.status.last_good.as_ref().is_some_and(|it| it.metrics);
        let verb = match (self.settings().metrics, self.ceph.modules.contains("prometheus")) {
            // Until then the monitors do not know the module.
            (true, false) if self.ceph.mgr_available => "enable",
            (false, true) if was_wanted => "disable",
            _ => return,
        };
        let command = json!({"prefix": format!("mgr module {verb}"), "module": "prometheus"});
        self.command("ModuleChanged", format!("running ceph mgr module {verb} prometheus"), command);
    }

    /// Mutes the listed health checks, and unmutes those that were removed from the list.
    fn plan_mutes(&mut self) {
        let (ceph, wanted) = (self.ceph, &self.spec.muted_health_checks);
        let mut muted = std::mem::take(&mut self.out.status.muted_health_checks);
        muted.retain(|code| !wanted.contains(code) && ceph.mutes.contains(code));
        for code in &muted {
            self.command(
                "Unmuted",
                format!("unmuting {code}"),
                json!({"prefix": "health unmute", "code": code}),
            );
        }
        for code in wanted.iter().filter(|code| ceph.checks.contains(*code) || ceph.mutes.contains(*code)) {
            muted.push(code.clone());
            if !ceph.mutes.contains(code) {
                let mute = json!({"prefix": "health mute", "code": code, "sticky": true});
                self.command("Muted", format!("muting {code}, which spec.mutedHealthChecks lists"), mute);
            }
        }
        self.out.status.muted_health_checks = muted;
    }
}
