//! Mixed quorums whose leader proposes each value as soon as the previous one is committed.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use mon_interop::process::Process;
use moncluster_wait as wait;

use crate::case::mixed::{ceph_via, check_logs, form_quorum, paxos_counter};
use crate::cluster::Kind::{CephMon, Moncluster};
use crate::runner::World;

/// ceph-mon would otherwise pause between its proposals.
const SETTINGS: &str = "paxos propose interval = 0\npaxos min wait = 0";
/// The default of `mon_lease`.
const LEASE: Duration = Duration::from_secs(5);

/// Every member serves logins and reads, after the leases from before the load have expired.
pub(crate) fn stalls_no_read(world: &World) -> Result<()> {
    for (kinds, first) in
        [([Moncluster, CephMon, Moncluster], ["a", "c"]), ([CephMon, CephMon, Moncluster], ["a", "b"])]
    {
        let mons: Vec<_> = ["a", "b", "c"].into_iter().zip(kinds).collect();
        let cluster = form_quorum(world, &mons, &first, SETTINGS)?;
        cluster.ceph(&["config-key", "set", "key", "value"])?.ok()?;
        let commits = || paxos_counter(&cluster, "b", "store_state");
        let before = commits()?;

        let mut bench = Command::new(&world.binary);
        bench
            .args(["bench", "put", "--seconds=600", "--clients=128", "--conf"])
            .arg(cluster.path("ceph.conf"));
        bench.arg("--keyring").arg(cluster.path("admin.keyring"));
        let mut writer = Process::new("the writer".into(), cluster.path("writer.out"));
        writer.start(bench)?;
        wait::until("the load", 12 * LEASE, || Ok((commits()? > before + 10).then_some(())))?;
        wait::hold(LEASE);

        for (name, kind) in &mons {
            let read = || ceph_via(&cluster, name, &["config-key", "get", "key"])?.prints("value")?.ok();
            read().with_context(|| format!("mon.{name} ({kind:?}), led by {:?}", kinds[0]))?;
        }
        ensure!(writer.is_running()?, "the load has ended before the reads");
        check_logs(&cluster)?;
    }
    Ok(())
}
