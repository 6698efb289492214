//! `mon_host_failure_timeout = 2` on a cluster with a cluster network: no false verdict, no stale read, and fencing.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use super::{LEASES_SHORT_AFTER, wait_for_io};
use crate::admin::items;
use crate::cluster::{Cluster, Kind, Plan, RECOVERY_TIMEOUT};
use crate::daemons::{OSDS, REPLICATED};
use crate::thrash::clients::Clients;
use crate::thrash::daemon_fault::{active_manager, active_mds};
use crate::thrash::probe::{lock, longest_gap};
use crate::thrash::recorder::Recorder;

const SETTINGS: &str = "mon_host_failure_timeout = 2\ncluster network = 10.4.1.0/24";
const PUBLIC_NETWORK: &str = "10.4.0.0/24";
const CLUSTER_NETWORK: &str = "10.4.1.0/24";
const MONITORS: &str = "10.4.0.10,10.4.0.11,10.4.0.12";
const ALL: &str = "10.4.0.0/16";
/// Shorter than all of Ceph's timeouts for a daemon, even if its last beacon or heartbeat was long before.
const SHORT: Duration = Duration::from_secs(8);

/// A cluster whose OSDs have hosts of their own. That of osd.0 has the active manager and MDS.
struct Lab {
    cluster: Cluster,
    hosts: [usize; OSDS],
    clients: Clients,
}

pub(in crate::thrash) fn run(plan: Plan<'_>) -> Result<()> {
    let mut lab = Lab::create(plan)?;
    let spare = |lab: &mut Lab, what: &str, disturb: &dyn Fn(&mut Lab) -> Result<()>| {
        let before = lab.incarnations()?;
        lab.expect_no_verdict(what, disturb)?;
        ensure!(lab.incarnations()? == before, "{what}: a daemon was failed");
        anyhow::Ok(())
    };
    spare(&mut lab, "five link outages of 1 s", &|lab| {
        (0..5).try_for_each(|_| {
            lab.cut_for(&[0], ALL, 1.0, Duration::from_secs(1)).map(|()| wait::hold(Duration::from_secs(2)))
        })
    })?;
    spare(&mut lab, "a host's daemons pause for 8 s", &|lab| lab.pause_host(SHORT))?;
    spare(&mut lab, "the monitors pause for 4 s, one by one and then all", &|lab| {
        [&[0][..], &[1], &[2], &[0, 1, 2]].into_iter().try_for_each(|monitors| {
            let signal =
                |signal| monitors.iter().try_for_each(|it| lab.cluster.monitors[*it].process.signal(signal));
            signal(Signal::STOP)?;
            wait::hold(SHORT / 2);
            signal(Signal::CONT)?;
            lab.cluster.wait_for_quorum().map(drop)
        })
    })?;
    spare(&mut lab, "one monitor loses a host for 8 s", &|lab| lab.cut_for(&[0], "10.4.0.10", 1.0, SHORT))?;
    spare(&mut lab, "the monitors lose all hosts for 8 s", &|lab| {
        lab.cut_for(&[0, 1, 2, 3], MONITORS, 1.0, SHORT)
    })?;
    spare(&mut lab, "a host loses the cluster network for 8 s", &|lab| {
        lab.cut_for(&[0], CLUSTER_NETWORK, 1.0, SHORT)
    })?;
    // Ceph's own timeouts may fail daemons in these two.
    lab.expect_no_verdict("30 % packet loss for 30 s", &|lab| {
        lab.cut_for(&[0], ALL, 0.3, Duration::from_secs(30))
    })?;
    lab.expect_no_verdict("a host's daemons pause for 60 s", &|lab| lab.pause_host(Duration::from_secs(60)))?;
    // A host is failed only once in ten minutes, so each case has another.
    lab.read_in_partition(3, "a host is cut off", ALL)?;
    lab.read_in_partition(2, "a host loses the public network", PUBLIC_NETWORK)?;
    lab.read_in_partition(1, "only the monitors lose a host", MONITORS)?;
    lab.fence()?;
    lab.clients.finish()
}

impl Lab {
    fn create(plan: Plan<'_>) -> Result<Self> {
        let mut cluster = Cluster::create(plan, 4, Kind::Moncluster, SETTINGS)?;
        let (created, mut hosts) = (Instant::now(), [0; OSDS]);
        for host in &mut hosts {
            *host = cluster.network.add()?;
            cluster.network.namespace(*host).shell(&format!("ip address add 10.4.1.{host}/24 dev eth0"))?;
        }
        cluster.add_active_daemons(hosts)?;
        ["mgr.y", "mds.y"]
            .iter()
            .try_for_each(|name| cluster.add_manager_or_mds(name, cluster.osd_slot(0)))?;
        let mut lab = Self { clients: Clients::start(&cluster)?, cluster, hosts };
        lab.wait_until_whole()?;
        wait::hold(LEASES_SHORT_AFTER.saturating_sub(created.elapsed()));
        Ok(lab)
    }

    fn wait_until_whole(&mut self) -> Result<()> {
        self.cluster.wait_for_daemons()?;
        self.cluster.wait_until_clean()?;
        wait_for_io(&mut self.clients)
    }

    /// Returns what changes when a daemon is failed.
    fn incarnations(&self) -> Result<String> {
        let map = self.cluster.admin.json("osd dump")?;
        let osds: Vec<_> = items(&map["osds"]).map(|osd| &osd["down_at"]).collect();
        Ok(format!("{osds:?} {} {}", active_manager(&self.cluster)?, active_mds(&self.cluster)?))
    }

    fn expect_no_verdict(&mut self, what: &str, disturb: &dyn Fn(&mut Self) -> Result<()>) -> Result<()> {
        let start = Instant::now();
        disturb(self)?;
        self.wait_until_whole().context(what.to_owned())?;
        ensure!(self.cluster.verdicts()? == 0, "{what}: a host was failed");
        println!(
            "    {what}: no verdict; RADOS stalled for {:.1?}",
            longest_gap(&lock(&self.clients.rados), start)
        );
        Ok(())
    }

    /// Drops this share of the packets between the host of an OSD and these addresses, in both directions.
    fn cut(&self, osd: usize, addresses: &str, share: f32) -> Result<()> {
        let drop = format!("-m statistic --mode random --probability {share} -j DROP");
        let rules = format!(
            "iptables -A INPUT -i eth0 -s {addresses} {drop}; iptables -A OUTPUT -o eth0 -d {addresses} {drop}"
        );
        self.cluster.network.namespace(self.hosts[osd]).shell(&rules)
    }

    fn repair(&self, osd: usize) -> Result<()> {
        self.cluster.network.namespace(self.hosts[osd]).shell("iptables -F")
    }

    fn cut_for(&self, osds: &[usize], addresses: &str, share: f32, time: Duration) -> Result<()> {
        osds.iter().try_for_each(|osd| self.cut(*osd, addresses, share))?;
        wait::hold(time);
        osds.iter().try_for_each(|osd| self.repair(*osd))
    }

    fn pause_host(&self, time: Duration) -> Result<()> {
        let daemons = || self.cluster.daemons.iter().filter(|daemon| daemon.slot == self.hosts[0]);
        daemons().try_for_each(|daemon| daemon.process.signal(Signal::STOP))?;
        wait::hold(time);
        daemons().try_for_each(|daemon| daemon.process.signal(Signal::CONT))
    }

    /// A client on the host of an object's primary reads it, while one outside changes it.
    fn read_in_partition(&mut self, osd: usize, what: &str, addresses: &str) -> Result<()> {
        let object = self.object_with_primary(osd)?;
        let writer =
            Recorder::start(&self.cluster, self.cluster.client_slot(), &["write", REPLICATED, &object])?;
        let reader = Recorder::start(&self.cluster, self.hosts[osd], &["read", REPLICATED, &object])?;
        let before = self.cluster.verdicts()?;
        self.cut(osd, addresses, 1.0)?;
        wait::until(
            "the verdict",
            RECOVERY_TIMEOUT,
            || Ok((self.cluster.verdicts()? > before).then_some(())),
        )
        .context(what.to_owned())?;
        writer.wait_for_more(100)?;
        let (writes, reads) = (writer.records()?, reader.records()?);
        let is_stale =
            |(began, value): &&(f64, u64)| writes.iter().any(|(acked, newer)| acked < began && newer > value);
        let stale = reads.iter().filter(is_stale).count();
        ensure!(stale == 0, "{what}: {stale} of {} reads were stale", reads.len());
        let stall = writes.windows(2).map(|pair| pair[1].0 - pair[0].0).fold(0.0, f64::max);
        println!(
            "    {what}: writes resumed after {stall:.1} s; none of {} reads on that host was stale",
            reads.len()
        );
        self.repair(osd)?;
        self.wait_until_whole()
    }

    fn object_with_primary(&self, osd: usize) -> Result<String> {
        for object in (0..1000).map(|number| format!("counter.{osd}.{number}")) {
            let map = json!({"prefix": "osd map", "pool": REPLICATED, "object": object, "format": "json"});
            let map: serde_json::Value = serde_json::from_slice(&self.cluster.admin.run(&map)?)?;
            if map["acting_primary"] == osd {
                return Ok(object);
            }
            // The pool has few PGs, and the OSD may be the primary of none.
            if items(&map["acting"]).any(|member| member == osd) {
                let mut order: Vec<String> = items(&map["acting"]).map(ToString::to_string).collect();
                order.sort_by_key(|member| *member != osd.to_string());
                self.cluster
                    .admin
                    .run(&json!({"prefix": "osd pg-upmap", "pgid": map["pgid"], "id": order}))?;
            }
        }
        anyhow::bail!("osd.{osd} is the primary of no object")
    }

    /// A host dies with the owner of an RBD lock and of a file's caps. Another client takes both.
    fn fence(&mut self) -> Result<()> {
        let ip = self.cluster.network.address(self.hosts[0]).to_string();
        let owner = Recorder::start(&self.cluster, self.hosts[0], &["hold", REPLICATED])?;
        self.cut(0, ALL, 1.0)?;
        drop(owner);
        let start = Instant::now();
        self.cluster.admin.run(&json!({"prefix": "node fence", "ip": ip, "yes_i_really_mean_it": true}))?;
        Recorder::start(&self.cluster, self.cluster.client_slot(), &["hold", REPLICATED])?;
        let took = start.elapsed();
        ensure!(took < Duration::from_secs(25), "the takeover took {took:.1?}, as long as without a fence");
        println!("    a fenced host's RBD lock and CephFS caps were taken over after {took:.1?}");
        self.cluster.admin.run(&json!({"prefix": "node unfence", "ip": ip}))?;
        self.repair(0)?;
        Recorder::start(&self.cluster, self.hosts[0], &["write", REPLICATED, "unfenced"]).map(drop)
    }
}
