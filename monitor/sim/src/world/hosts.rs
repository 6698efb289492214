//! Hosts that go silent under `mon_host_failure_timeout`: an OSD is marked down early only when its read lease has
//! ended and no guard forbids it, and then promptly.

use std::net::IpAddr;
use std::time::Duration;

use mon_core::event::Event;
use mon_core::host_probe::{LeaseState, Silence};
use mon_core::quorum::ConsensusCommand;
use mon_osdmap::pool::PoolOption;
use mon_osdmap::{OsdId, OsdMap};
use serde_json::json;

use super::{SimEvent, World};
use crate::process::{Process, Request};

const TIMEOUT: Duration = Duration::from_secs(2);
/// Longer than the timeout, and shorter than the default lease of 3.2 s that the plan's grace gives.
const OUTAGE: Duration = Duration::from_secs(3);
const STEP: Duration = Duration::from_millis(200);
/// The time for an election and a commit.
const SLACK: Duration = Duration::from_secs(5);

impl<P: Process> World<P> {
    pub(super) fn drill_hosts(&mut self) {
        let all_up =
            self.osdmap().is_some_and(|map| map.existing().all(|(_, osd)| osd.is_up() && osd.is_in()));
        let Some(leader) = self.leader().filter(|_| all_up && self.lacks_quorum().is_none()) else { return };
        let names = self
            .osdmap()
            .into_iter()
            .flat_map(|map| map.pools.iter().filter_map(|(id, _)| map.pool_name(*id)));
        for pool in names.map(ToString::to_string).collect::<Vec<_>>() {
            let command = json!({"prefix": "osd pool set", "pool": pool, "var": "min_size", "val": "1"});
            self.send_request(leader, Request::Command(command));
        }
        self.run_for(SLACK);
        let [victim, other] = [0, 1].map(|offset| OsdId(((self.plan.seed / 4 + offset) % 5) as i32));

        // The victim never gets the map with the short lease, and renews the long one until its host goes silent.
        self.isolate_osd(victim);
        self.set_timeout(TIMEOUT);
        self.probe_hosts(&[], None, OUTAGE);
        self.expect_no_failure("stale read", &[victim], None);
        self.probe_hosts(&[], None, SLACK * 2);
        if self.nodes[leader].core().is_some_and(|core| core.consensus().monmap().size() > 1) {
            self.expect_no_failure("false host failure", &[victim], Some(leader));
        }
        self.expect_no_failure("false host failure", &[victim, other], None);

        self.isolate_osd(victim);
        self.call_election_in_some_runs();
        match self.probe_hosts(&[victim], None, TIMEOUT + SLACK) {
            Some(after) if after < TIMEOUT => {
                self.violate("stale read", format!("osd.{victim} is down after {after:?}"))
            }
            Some(_) => {}
            None => self.violate("slow host failure", format!("osd.{victim} is still up")),
        }
        if self
            .osdmap()
            .and_then(|map| map.osd(victim))
            .is_some_and(|osd| osd.xinfo.dead_epoch > osd.info.up_from)
        {
            self.violate("stale read", format!("silence has made osd.{victim} dead"));
        }
        self.probe_hosts(&[victim], None, STEP * 5);
        self.rejoin_osd(victim);
        self.call_election_in_some_runs();
        self.probe_hosts(&[], None, SLACK * 2);
        self.expect_no_failure("flapping", &[victim], None);

        self.set_timeout(Duration::ZERO);
        let has_lease = |world: &Self| {
            let mut pools = world.osdmap()?.pools.iter();
            let lease = PoolOption::from_name("read_lease_interval")?;
            pools
                .find(|(_, pool)| pool.options.0.contains_key(&lease))
                .map(|(id, _)| format!("pool {id} keeps it"))
        };
        if let Some(lack) = self.wait_for(SLACK * 2, has_lease) {
            self.violate("short lease", lack);
        }
    }

    /// The drill's silent hosts are cut off from the other OSDs too.
    pub(super) fn probe_leases(&mut self, node: usize) {
        let (incarnation, event) =
            (self.nodes[node].incarnation, Event::LeasesProbed(LeaseState::Expired).into());
        self.schedule(self.now, SimEvent::Session { node, incarnation, event });
    }

    pub(super) fn osdmap(&self) -> Option<&OsdMap> {
        self.invariants.committed().daemon_maps.osdmap()
    }

    fn set_timeout(&mut self, timeout: Duration) {
        let value = timeout.as_secs().to_string();
        let command =
            json!({"prefix": "config set", "who": "mon", "name": "mon_host_failure_timeout", "value": value});
        if let Some(leader) = self.leader() {
            self.send_request(leader, Request::Command(command));
        }
    }

    fn call_election_in_some_runs(&mut self) {
        if let Some(leader) = self.leader().filter(|_| (self.plan.seed / 20).is_multiple_of(2)) {
            self.send_request(leader, Request::Consensus(ConsensusCommand::StepDown));
        }
    }

    fn expect_no_failure(&mut self, violation: &'static str, silent: &[OsdId], only_for: Option<usize>) {
        silent.iter().for_each(|osd| self.isolate_osd(*osd));
        if let Some(after) = self.probe_hosts(silent, only_for, OUTAGE) {
            self.violate(violation, format!("one of {silent:?} is down after {after:?} of silence"));
        }
        silent.iter().for_each(|osd| self.rejoin_osd(*osd));
        self.probe_hosts(&[], None, STEP * 2);
    }

    /// Reports the results of probes for a while: the hosts of `silent` answer no monitor, or all but `only_for`. Returns
    /// after how long one of those OSDs was marked down.
    fn probe_hosts(&mut self, silent: &[OsdId], only_for: Option<usize>, time: Duration) -> Option<Duration> {
        let start = self.now;
        let mut down_after = None;
        let is_down =
            |world: &Self| silent.iter().any(|osd| world.osdmap().is_some_and(|map| !map.is_up(*osd)));
        let was_down = is_down(self);
        while self.now < start + time && self.violation.is_none() && down_after.is_none() {
            let duration = self.now.saturating_sub(start);
            let silence = Silence { duration, probes: (duration.as_millis() / 100) as u32 };
            let osds = self.osdmap().into_iter().flat_map(OsdMap::existing);
            let hosts: Vec<(OsdId, IpAddr)> =
                osds.filter_map(|(id, osd)| Some((id, osd.addrs.client.msgr2_socket()?.ip()))).collect();
            for (node, (osd, ip)) in
                (0..self.nodes.len()).flat_map(|node| hosts.iter().map(move |host| (node, *host)))
            {
                let is_silent = silent.contains(&osd) && only_for.is_none_or(|only| only == node);
                if !is_silent || duration >= Duration::from_secs(1) {
                    let event = Event::HostProbed { ip, silence: is_silent.then_some(silence) }.into();
                    self.schedule(
                        self.now,
                        SimEvent::Session { node, incarnation: self.nodes[node].incarnation, event },
                    );
                }
            }
            if self.wait_for(STEP, |world| (was_down || !is_down(world)).then(String::new)).is_none() {
                down_after = Some(self.now.saturating_sub(start));
            }
        }
        down_after
    }
}
