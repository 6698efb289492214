//! Random topologies, pools and outages: for how long each PG is unavailable with the timeout and without it.
//!
//! The outages end before Ceph's timeouts, so without the option the map stays as it is. A PG is available if it has
//! `min_size` acting OSDs, and none of them is cut off.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use mon_osdmap::{OsdId, OsdMap};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha12Rng;
use serde_json::json;

use super::super::stretch::uuid;
use super::{BOTH, EXPIRED, OPTION, RENEWED, World, boot, host, run, set, shorten_leases, silence};
use crate::effect::Effect;
use crate::host_probe::{LeaseProbe, LeaseReplies};

const TIMEOUT_SECS: u64 = 2;
/// A failed OSD is up again this long after its link.
const BOOT_SECS: u64 = 2;

struct Outage {
    /// The seconds in which each host does not answer the monitors. A host has one OSD with its number.
    silent: BTreeMap<i32, Range<u64>>,
    /// Whether OSDs and clients still reach these hosts.
    is_monitors_only: bool,
}

impl Outage {
    fn draw(rng: &mut ChaCha12Rng, racks: i32, hosts: i32) -> Self {
        let (first, shape) = (rng.random_range(0..hosts), rng.random_range(0..3));
        let (end, spread) = (rng.random_range(2..12), [1, 6][rng.random_range(0..2)]);
        let mut silent = BTreeMap::new();
        for it in 0..hosts {
            if it == first || shape == 1 && it % racks == first % racks || shape == 2 && rng.random_bool(0.4)
            {
                silent.insert(it, 0..end + rng.random_range(0..spread));
            }
        }
        Self { silent, is_monitors_only: rng.random_bool(0.3) }
    }

    fn cuts_off(&self, osd: i32, second: u64) -> bool {
        !self.is_monitors_only && self.silent.get(&osd).is_some_and(|time| time.contains(&second))
    }

    /// Returns for each PG whether it is below `min_size`, and whether it waits for an OSD.
    fn pg_states(&self, map: &OsdMap, second: u64) -> Vec<(bool, bool)> {
        let pgs = map
            .pools
            .iter()
            .flat_map(|(id, pool)| map.placement().place_pool(*id).into_iter().map(|pg| (pg, pool.min_size)));
        let state = |acting: &[i32], min_size: u8| {
            let up = acting.iter().filter(|osd| map.is_up(OsdId(**osd)));
            (up.count() < min_size.into(), acting.iter().any(|osd| self.cuts_off(*osd, second)))
        };
        pgs.map(|(pg, min_size)| state(&pg.acting, min_size)).collect()
    }

    fn lease(&self, map: &OsdMap, probe: &LeaseProbe, second: u64) -> LeaseReplies {
        let pg = probe.member.pg;
        let acting = &map.placement().place_pool(pg.pool)[pg.seed as usize].acting;
        if acting.iter().any(|osd| self.cuts_off(*osd, second)) { EXPIRED.into() } else { RENEWED.into() }
    }

    /// Reports the probes of one second, answers the leader's questions, and boots the OSDs that have returned.
    fn play(&self, world: &mut World, second: u64) {
        world.now.mono += Duration::from_millis(700);
        for (osd, time) in &self.silent {
            if second == time.end {
                world.with(|services, cx| services.host_probed(cx, host(*osd), None));
            } else if second == time.end + BOOT_SECS && !world.services.osdmap().is_up(OsdId(*osd)) {
                boot(world, *osd);
            }
        }
        let silent: Vec<i32> =
            self.silent.iter().filter(|(_, time)| time.contains(&second)).map(|it| *it.0).collect();
        for _ in 0..3 {
            silence(world, &silent, second, BOTH);
            for effect in std::mem::take(&mut world.effects) {
                let Effect::ProbeLeases(probes) = effect else { continue };
                let replies: Vec<_> =
                    probes.iter().map(|it| self.lease(world.services.osdmap(), it, second)).collect();
                world.with(|services, cx| services.leases_probed(cx, &replies));
            }
        }
    }
}

fn cluster(rng: &mut ChaCha12Rng, racks: i32, hosts: i32) -> World {
    let mut world = World::new();
    set(&mut world, "paxos_propose_interval", "0");
    for osd in 0..hosts {
        let place = [format!("host=h{osd}"), format!("rack=r{}", osd % racks), "root=default".into()];
        run(&mut world, json!({"prefix": "osd new", "uuid": uuid(osd), "id": osd}));
        run(&mut world, json!({"prefix": "osd crush add", "id": osd, "weight": 1.0, "args": place}));
        boot(&mut world, osd);
    }
    for pool in &["one", "two", "three"][..rng.random_range(1..=3)] {
        let (domain, size) = (["host", "rack"][rng.random_range(0..2)], rng.random_range(2..=3));
        if size == 3 && rng.random() {
            let profile = ["k=2", "m=1", &format!("crush-failure-domain={domain}")];
            run(
                &mut world,
                json!({"prefix": "osd erasure-code-profile set", "name": pool, "profile": profile}),
            );
            run(
                &mut world,
                json!({"prefix": "osd pool create", "pool": pool, "pg_num": 8, "pool_type": "erasure", "erasure_code_profile": pool}),
            );
        } else {
            run(
                &mut world,
                json!({"prefix": "osd crush rule create-replicated", "name": pool, "root": "default", "type": domain}),
            );
            run(
                &mut world,
                json!({"prefix": "osd pool create", "pool": pool, "pg_num": 8, "pool_type": "replicated", "rule": pool, "size": size}),
            );
        }
        let min_size = (size - i32::from(rng.random_bool(0.7))).to_string();
        run(&mut world, json!({"prefix": "osd pool set", "pool": pool, "var": "min_size", "val": min_size}));
    }
    set(&mut world, OPTION, &TIMEOUT_SECS.to_string());
    world.advance_secs(40);
    shorten_leases(&mut world);
    (0..hosts).for_each(|number| world.with(|services, cx| services.host_probed(cx, host(number), None)));
    world
}

#[test]
fn the_timeout_prolongs_no_outage_of_a_pg_that_keeps_min_size() {
    let (mut gained, mut racks_failed) = (0, 0);
    for seed in 0..60 {
        let rng = &mut ChaCha12Rng::seed_from_u64(seed);
        let (racks, hosts) = (rng.random_range(3..=4), rng.random_range(4..=9));
        let (mut world, outage) = (cluster(rng, racks, hosts), Outage::draw(rng, racks, hosts));
        if let Some(osd) =
            (0..hosts).find(|osd| !outage.silent.contains_key(osd)).filter(|_| rng.random_bool(0.3))
        {
            run(&mut world, json!({"prefix": "osd down", "ids": [osd.to_string()]}));
        }
        let (unchanged, mut failed) = (world.services.osdmap().clone(), 0);
        let mut lost_secs = vec![0; outage.pg_states(&unchanged, 0).len()];
        for second in 1..20 {
            outage.play(&mut world, second);
            let map = world.services.osdmap();
            failed = failed.max(outage.silent.keys().filter(|osd| !map.is_up(OsdId(**osd))).count());
            let states = outage.pg_states(map, second).into_iter().zip(outage.pg_states(&unchanged, second));
            for ((with, without), lost) in states.zip(&mut lost_secs) {
                let available = (false, false);
                gained += u32::from(with == available && without != available);
                *lost += u64::from(with != available && without == available);
                assert!(!with.1 || without.1, "seed {seed}");
            }
        }
        // The price: a PG below `min_size` also waits for its OSD to boot.
        let price = if outage.is_monitors_only { 0 } else { BOOT_SECS };
        assert!(lost_secs.iter().all(|lost| *lost <= price), "seed {seed}: {lost_secs:?}");
        let is_one_rack = outage.silent.keys().map(|it| it % racks).min()
            == outage.silent.keys().map(|it| it % racks).max();
        let may_fail = outage.silent.len() == 1 || is_one_rack && !outage.is_monitors_only;
        assert!(
            failed == 0 || may_fail && failed == outage.silent.len(),
            "seed {seed}: {failed} hosts were failed"
        );
        racks_failed += u32::from(failed > 1);
    }
    assert!(gained > 0 && racks_failed > 0);
}
