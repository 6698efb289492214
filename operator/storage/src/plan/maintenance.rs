//! Stops the OSDs that `spec.osds.stopped` lists, and keeps those of drained nodes from being marked out.

use std::time::Duration;

use moncluster_api::Moment;
use moncluster_api::storage::OsdState;
use serde_json::json;

use super::Planner;
use super::budget::SETTLE_TIME;
use super::osds::Osd;
use crate::{Action, Daemon, ObjectKind, Query};

/// After this time a drained node counts as lost, and Ceph restores the redundancy.
const NOOUT_TIME: Duration = Duration::from_secs(30 * 60);

impl Planner<'_> {
    /// Returns since when the OSD's `noout` flag is the operator's. One that an administrator had set before never is.
    pub(super) fn noout_since(&self, osd: &Osd<'_>) -> Option<Moment> {
        let map = osd.map?;
        let is_drained =
            !map.up && map.is_in && self.node(osd.daemon()).is_some_and(|node| node.is_draining());
        let known = osd.previous.and_then(|it| it.noout_since).filter(|_| map.noout || !map.up);
        known.or_else(|| (is_drained && !map.noout).then_some(self.seen.now))
    }

    /// The flag outlasts the uncordon, because Ceph would otherwise mark the OSD out while it starts.
    pub(super) fn plan_noout(&mut self) {
        let changes = self.osds.values().filter_map(|osd| {
            let (map, since) = osd.map.zip(self.noout_since(osd))?;
            let is_wanted = !map.up && !osd.removal_requested && self.seen.now.since(since) < NOOUT_TIME;
            (is_wanted != map.noout).then_some((osd.id, is_wanted))
        });
        for (id, is_wanted) in changes.collect::<Vec<_>>() {
            let (verb, why) = if is_wanted {
                ("set", "its node is drained")
            } else {
                ("unset", "its maintenance has ended")
            };
            let command = json!({"prefix": format!("osd {verb}-group"), "flags": "noout", "who": [format!("osd.{id}")]});
            self.command(
                "NooutChanged",
                format!("running ceph osd {verb}-group noout osd.{id}: {why}"),
                command,
            );
        }
    }

    pub(super) fn plan_maintenance(&mut self) {
        let mut running = Vec::new();
        for id in &self.spec.osds.stopped {
            match self.osds.get(id) {
                None => self
                    .out
                    .block("UnknownOsd", format!("spec.osds.stopped lists {id}, and there is no such OSD")),
                Some(osd) if !osd.should_run() => {}
                Some(osd)
                    if osd.map.is_some_and(|it| it.up) && self.seen.sets.contains_key(&osd.daemon()) =>
                {
                    running.push(*id)
                }
                Some(_) => self.keep_stopped(*id),
            }
        }
        if running.is_empty() {
            return;
        }
        let allowed = match self.has_been_clean_for(SETTLE_TIME) {
            true => {
                self.ask(Query::OsdsOkToStop(running.clone())).map_err(|why| format!("ok-to-stop: {why}"))
            }
            false => Err("clean PGs".into()),
        };
        match allowed {
            Ok(()) => {
                running.into_iter().for_each(|id| self.keep_stopped(id));
                // No other OSD may be stopped in this decision.
                self.out.status.clean_since = None;
            }
            Err(what) => self.out.wait("Stopping", format!("spec.osds.stopped waits for {what}")),
        }
    }

    fn keep_stopped(&mut self, id: u32) {
        if let Some(set) = self.seen.sets.get(&Daemon::osd(id)) {
            let delete =
                Action::delete(ObjectKind::StatefulSet, Daemon::osd(id).object_name(self.name), &set.uid);
            self.out.change("OsdStopped", format!("stopping osd.{id} for maintenance"), vec![delete]);
        }
        if let Some(osd) = self.osds.get_mut(&id) {
            osd.finding = Some((OsdState::Down, "spec.osds.stopped lists it".into()));
        }
    }
}
