//! The part of the status snapshot for the status page. The perf counters also read its OSD counts.

use mon_types::id::Rank;

use super::Operations;
use crate::consensus::Consensus;
use crate::cx::Cx;
use crate::service::{mgrstat, osd};
use crate::status::{OsdCounts, Overview, PeerOverview};

impl Operations {
    pub(super) fn overview(&self, cx: &Cx<'_>, consensus: &Consensus) -> Overview {
        let (maps, clocks, scores) =
            (&self.state.maps, consensus.clock_report(), consensus.connection_scores());
        let (monmap, lags) = (self.monmap(), consensus.peon_lags());
        let name_of = |rank: i32| Some(monmap.name_of(Rank(u32::try_from(rank).ok()?))?.to_owned());
        let peer = |rank: Rank| {
            let links = scores.reports.get(&(rank.0 as i32)).into_iter().flat_map(|report| &report.current);
            PeerOverview {
                lag: lags.get(&rank).copied(),
                clock_skew: clocks.skews.get(&rank).copied(),
                round_trip: clocks.latencies.get(&rank).copied(),
                reaches: links.filter_map(|(other, is_up)| Some((name_of(*other)?, *is_up))).collect(),
            }
        };
        let mut osds = OsdCounts::default();
        for (_, osd) in maps.osd.map.existing() {
            osds.total += 1;
            osds.up += u32::from(osd.is_up());
            osds.in_count += u32::from(osd.is_in());
        }
        Overview {
            election_cause: consensus.election_cause().into(),
            peers: monmap.by_rank().map(|(rank, info)| (info.name.clone(), peer(rank))).collect(),
            osdmap_epoch: maps.osd.map.epoch,
            untrimmed: osd::untrimmed(&self.state.read(cx)),
            osds,
            daemons: self.daemon_states(),
            has_manager: maps.mgr.map.available,
            hosts: self.state.live.hosts.readiness.hosts.clone(),
            pgs_by_state: mgrstat::summary::pgs_by_state(&maps.mgrstat.stat.digest),
        }
    }

    fn daemon_states(&self) -> Vec<(String, String)> {
        let (mgr, fs) = (&self.state.maps.mgr.map, &self.state.maps.fs.map);
        let state = if mgr.available { "active" } else { "starting" };
        let mut all =
            Vec::from_iter((mgr.active_gid != 0).then(|| (format!("mgr.{}", mgr.active_name), state.into())));
        for map in fs.filesystems.values().map(|it| &it.mds_map) {
            all.extend(map.daemons.values().map(|mds| {
                let state = if mds.is_laggy() { "laggy" } else { mds.state.name() };
                (format!("mds.{}", mds.name), format!("{state}, rank {} of {}", mds.rank, map.fs_name))
            }));
        }
        let standbys = mgr
            .standbys
            .values()
            .map(|it| format!("mgr.{}", it.name))
            .chain(fs.standbys.values().map(|it| format!("mds.{}", it.name)));
        all.extend(standbys.map(|name| (name, "standby".into())));
        all
    }
}
