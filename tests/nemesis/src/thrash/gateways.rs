//! Simulated NVMe-oF gateways in a cluster of Ceph 20. They fail, and restart as under systemd.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use mon_interop::gateways::{Abort, Gateways, command};
use moncluster_wait as wait;
use rand::RngExt;
use rand_chacha::ChaCha12Rng;
use serde_json::json;

use crate::cluster::{Cluster, Kind};

const IDS: [&str; 3] = ["x", "y", "z"];

#[derive(Debug)]
pub(super) struct Group {
    gateways: Gateways,
    /// The monitors' programs before the last round.
    programs: Vec<Kind>,
    pub(super) restarts: usize,
}

impl Group {
    /// Creates and starts the gateways, if the release has them.
    pub(super) fn start(cluster: &Cluster) -> Result<Option<Self>> {
        if cluster.launcher.ceph_root()?.release < 20 {
            return Ok(None);
        }
        let mut gateways = Gateways::new(cluster.admin.target.clone(), cluster.admin.runtime.clone());
        for id in IDS {
            cluster.admin.run(&command("create", json!({"id": id})))?;
            gateways.start(id, sends_diffs(id));
        }
        Ok(Some(Self { gateways, programs: cluster.kinds(), restarts: 0 }))
    }

    /// Restarts the gateways that are down, and then may kill one for the next round.
    pub(super) fn shake(&mut self, cluster: &Cluster, rng: &mut ChaCha12Rng) -> Result<()> {
        self.restart(cluster)?;
        if let Some(id) = IDS.get(rng.random_range(0..2 * IDS.len())) {
            self.gateways.kill(id);
        }
        Ok(())
    }

    /// Waits until each gateway serves its own ANA group again.
    pub(super) fn verify(&mut self, cluster: &Cluster) -> Result<()> {
        let result = wait::until("the ANA groups to return", Duration::from_secs(180), || {
            self.restart(cluster)?;
            let served = self.gateways.served();
            Ok(served.into_values().eq([[1], [2], [3]]).then_some(()))
        });
        ensure!(result.is_ok(), "{result:?}: {:?}", self.gateways);
        Ok(())
    }

    fn restart(&mut self, cluster: &Cluster) -> Result<()> {
        for id in IDS {
            let abort = self.gateways.state(id).map(|state| state.abort);
            match abort {
                Some(None) => continue,
                // A ceph-mon that has lost its quorum still serves its old map.
                Some(Some((Abort::EpochFell, address))) => {
                    let index = cluster.admin.target.monitors.iter().position(|it| Some(*it) == address);
                    let is_ours = |at: &usize| {
                        [self.programs[*at], cluster.monitors[*at].kind] == [Kind::Moncluster; 2]
                    };
                    if let Some(index) = index.filter(is_ours) {
                        bail!("{} sent gateway {id} an older map after a newer one", cluster.describe(index));
                    }
                }
                Some(Some((Abort::EntryRemoved, _))) | None => {}
            }
            self.gateways.start(id, sends_diffs(id));
            self.restarts += 1;
        }
        self.programs = cluster.kinds();
        Ok(())
    }
}

fn sends_diffs(id: &str) -> bool {
    id != "x"
}
