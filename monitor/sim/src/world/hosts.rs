//! Hosts that go silent under `mon_host_failure_timeout`: an OSD is marked down early only when its read lease has
//! ended and no guard forbids it, and then promptly.

use std::net::IpAddr;
use std::time::Duration;

use mon_core::event::Event;
use mon_core::host_probe::{FirstReply, LeaseProbe, Silence};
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
        self.set_min_size(|_| 1);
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
        self.drill_witnesses(victim);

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

    /// Answers from the links: a PG renews its lease unless one of its OSDs is cut off from its peers.
    pub(super) fn probe_leases(&mut self, node: usize, probes: &[LeaseProbe]) {
        const EINVAL: i32 = -22;
        let answer = |probe: &LeaseProbe| {
            let acting = self.osdmap()?.placement().place(probe.member.pg)?.acting;
            let has_lease = acting.into_iter().all(|osd| !self.without_peers.contains(&OsdId(osd)));
            let reply = if has_lease { FirstReply::Leased(EINVAL) } else { FirstReply::Unleased };
            (!self.without_peers.contains(&probe.member.osd)).then(|| vec![reply; probe.pairs.into()])
        };
        let event =
            Event::LeasesProbed(probes.iter().map(|it| answer(it).unwrap_or_default()).collect()).into();
        self.schedule(self.now, SimEvent::Session { node, incarnation: self.nodes[node].incarnation, event });
    }

    /// Checks that a host that only the monitors have lost is not failed if that would stop a PG.
    fn drill_witnesses(&mut self, victim: OsdId) {
        self.set_min_size(|size| size);
        let stops_pgs =
            self.osdmap().is_some_and(|map| map.placement().loss(&[(victim, 0)].into()).stops_pgs);
        if stops_pgs {
            self.isolate_osd(victim);
            self.without_peers.remove(&victim);
            if self.probe_hosts(&[victim], None, OUTAGE).is_some() {
                self.violate(
                    "false host failure",
                    format!("osd.{victim} is down, although its PGs have leases"),
                );
            }
            self.rejoin_osd(victim);
            self.probe_hosts(&[], None, STEP * 2);
        }
        self.set_min_size(|_| 1);
    }

    fn set_min_size(&mut self, of_size: impl Fn(u8) -> u8) {
        let pools = self.osdmap().into_iter().flat_map(|map| {
            map.pools.iter().filter_map(|(id, pool)| Some((map.pool_name(*id)?.to_string(), pool.size)))
        });
        for (pool, size) in pools.collect::<Vec<_>>() {
            let value = of_size(size).to_string();
            let command = json!({"prefix": "osd pool set", "pool": pool, "var": "min_size", "val": value});
            if let Some(leader) = self.leader() {
                self.send_request(leader, Request::Command(command));
            }
        }
        self.run_for(SLACK);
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
