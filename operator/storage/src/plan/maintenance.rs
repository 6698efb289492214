//! Stops the OSDs that `spec.osds.stopped` lists.

use moncluster_api::storage::OsdState;

use super::Planner;
use super::budget::SETTLE_TIME;
use crate::{Action, Daemon, ObjectKind, Query};

impl Planner<'_> {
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
