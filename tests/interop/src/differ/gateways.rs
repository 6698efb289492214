//! Plays the same NVMe-oF gateways and commands to both monitors. Once both have settled after a step, it compares the
//! replies, the gateways' entries, health and the blocklist. At the end it compares the stored bytes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use mon_client::Client;
use mon_interop::gateways::{Gateways, command};
use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::nvmeof::{Availability, GatewayMap};
use moncluster_gateway::subsystem;
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::outcome::RunOutcome;
use crate::runner::World;

const SETTINGS: &str = "mon tick interval = 1\npaxos propose interval = 0.001\npaxos min wait = 0.001\n\
    mon nvmeofgw beacon grace = 4\nmon nvmeofgw skip failovers interval = 4\nmon nvmeofgw beacons till ack = 1";
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
const IDS: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Debug, Clone, Copy)]
enum Step {
    /// A command's verb, with the gateway's ID and the location.
    Run(&'static str, &'static str, &'static str),
    Start(&'static str),
    /// Waits until the monitor counts a gateway as available.
    Available(&'static str),
    Kill(&'static str),
    Pause(&'static str, bool),
    /// A beacon is lost.
    Skip(&'static str),
    /// The namespaces of all gateways are in the first ANA groups.
    Export(u32),
}

use Step::{Available, Export, Kill, Pause, Run, Skip, Start};

/// The steps, and which gateway then serves which ANA groups.
const SCRIPT: &[(&[Step], &str)] = &[
    (&[Run("enable", "a", ""), Run("delete", "a", ""), Run("create", "a", ""), Start("a")], "a[1]"),
    (&[Run("create", "a", ""), Run("create", "b", ""), Run("create", "c", "")], "a[1, 2, 3]"),
    (&[Start("b"), Start("c")], "a[1] b[2] c[3]"),
    (&[Skip("b")], "a[1] b[2] c[3]"),
    (&[Pause("a", true)], "b[1, 2] c[3]"),
    (&[Pause("a", false), Kill("b")], "c[1, 2, 3]"),
    (&[Start("a"), Start("b")], "a[1] b[2] c[3]"),
    (&[Run("disable", "c", "")], "a[1, 3] b[2]"),
    (&[Start("c")], "a[1, 3] b[2] c[]"),
    (&[Run("enable", "c", "")], "a[1] b[2] c[3]"),
    (
        &[
            Run("set-location", "b", "east"),
            Run("set-location", "c", "east"),
            Run("set-location", "c", "east"),
            Run("disaster-set", "", "east"),
            Run("disaster-set", "", "west"),
            Run("disaster-clear", "", "east"),
            Kill("c"),
        ],
        "a[1] b[2, 3]",
    ),
    (&[Kill("b")], "a[1, 2, 3]"),
    (&[Run("disaster-set", "", "east"), Run("disaster-set", "", "east"), Start("b")], "a[1, 2, 3] b[]"),
    (&[Available("b"), Run("disaster-clear", "", "east")], "a[1] b[2, 3]"),
    (&[Run("delete", "c", ""), Run("create", "d", ""), Start("d")], "a[1] b[2] d[3]"),
    (&[Run("delete", "d", "")], "a[1] b[2, 3]"),
    (&[Export(2)], "a[1] b[2]"),
];

/// A monitor with its gateways.
struct Side {
    gateways: Gateways,
    admin: Client,
    cluster: Cluster,
    /// The epoch of the map after each part of the script.
    epochs: Vec<u64>,
}

pub(crate) fn gateways(world: &World) -> Result<()> {
    let runtime = Runtime::new()?;
    let [ours, theirs] = [Kind::Moncluster, Kind::CephMon].map(|kind| Side::start(world, &runtime, kind));
    let mut sides = [ours?, theirs?];
    for (steps, served) in SCRIPT {
        for step in *steps {
            let [ours, theirs] = sides.each_mut().map(|side| side.run(&runtime, *step));
            let (ours, theirs) = (ours?, theirs?);
            ensure!(ours == theirs, "{step:?}: moncluster returns {ours}, ceph-mon {theirs}");
        }
        let mut last = String::new();
        let settled = wait::until("equal states", SETTLE_TIMEOUT, || {
            let [ours, theirs] = sides.each_ref().map(|side| side.observe(&runtime));
            let ((ours, our_epoch), (theirs, their_epoch)) = (ours?, theirs?);
            last = format!("ceph-mon:   {theirs}\nmoncluster: {ours}");
            let is_settled = ours["served"] == *served && !ours.to_string().contains("WAIT_");
            Ok((is_settled && ours == theirs).then_some([our_epoch, their_epoch]))
        });
        let epochs = settled.with_context(|| format!("after {steps:?}, expected {served}\n{last}"))?;
        sides.iter_mut().zip(epochs).for_each(|(side, epoch)| side.epochs.push(epoch));
    }
    let [ours, theirs] = sides.map(Side::stored_maps);
    for ((steps, _), (ours, theirs)) in SCRIPT.iter().zip(ours?.into_iter().zip(theirs?)) {
        let (ours, theirs) = (masked(ours), masked(theirs));
        ensure!(
            ours.to_bytes() == theirs.to_bytes(),
            "after {steps:?}\nceph-mon:   {theirs:?}\nmoncluster: {ours:?}"
        );
    }
    Ok(())
}

impl Side {
    fn start(world: &World, runtime: &Runtime, kind: Kind) -> Result<Self> {
        let mons = [("a", kind)];
        let plan = Plan { settings: SETTINGS, ..plan(&mons, &world.ceph_root) };
        let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
        let target = cluster.target()?;
        let admin = runtime.block_on(Client::open(target.clone()))?;
        Ok(Self {
            gateways: Gateways::new(target, runtime.handle().clone()),
            admin,
            cluster,
            epochs: Vec::new(),
        })
    }

    /// Returns the result code.
    fn run(&mut self, runtime: &Runtime, step: Step) -> Result<i32> {
        match step {
            Run(verb, id, location) => {
                let command = command(verb, json!({"id": id, "location": location})).to_string();
                return Ok(runtime.block_on(self.admin.command(command, Default::default()))?.code);
            }
            // Gateway a sends beacons of version 1.
            Start(id) => self.gateways.start(id, id != "a"),
            Available(id) => wait::until("an available gateway", SETTLE_TIMEOUT, || {
                let state = self.gateways.state(id).context("no process")?;
                Ok(state.gateway.entry().filter(|it| it.availability == Availability::Available).map(drop))
            })?,
            Kill(id) => self.gateways.kill(id),
            Pause(id, is_paused) => self.gateways.state(id).context("no process")?.is_paused = is_paused,
            Skip(id) => drop(self.gateways.state(id).context("no process")?.gateway.beacon()),
            Export(count) => {
                for mut state in IDS.iter().filter_map(|id| self.gateways.state(id)) {
                    state.gateway.subsystems =
                        vec![subsystem("nqn.b", 1..=count, "192.0.2.4:0/1"), subsystem("nqn.c", [], "")];
                }
            }
        }
        Ok(0)
    }

    /// Returns what users and gateways see, without epochs and times, and the epoch of the map.
    fn observe(&self, runtime: &Runtime) -> Result<(Value, u64)> {
        let query = |mut command: Value| -> Result<Value> {
            command["format"] = "json".into();
            let reply = runtime.block_on(self.admin.command(command.to_string(), Default::default()))?;
            serde_json::from_slice(&reply.output).with_context(|| format!("{command}: {}", reply.message))
        };
        let served: Vec<String> =
            self.gateways.served().iter().map(|(id, ana)| format!("{id}{ana:?}")).collect();
        let [mut show, mut listeners] =
            [query(command("show", json!({})))?, query(command("listeners", json!({})))?];
        let epoch = show["epoch"].as_u64().context("no epoch")?;
        for output in [&mut show, &mut listeners] {
            for field in ["epoch", "GW-epoch", "rebalance_ana_group"] {
                output.get_mut(field).map(Value::take);
            }
        }
        let mut health = query(json!({"prefix": "health", "detail": "detail"}))?;
        let checks = health["checks"].as_object_mut().context("no checks")?;
        checks.retain(|code, _| code.starts_with("NVMEOF"));
        checks.values_mut().for_each(|check| _ = check["summary"]["message"].take());
        let map = query(json!({"prefix": "osd dump"}))?;
        let blocklist: BTreeSet<&String> =
            map["blocklist"].as_object().context("no blocklist")?.keys().collect();
        let entries = IDS.map(|id| {
            let state = self.gateways.state(id)?;
            let entry = state.gateway.entry().filter(|_| state.abort.is_none() && !state.is_paused);
            let entry = entry.map(|it| (it.own, it.availability, it.features, it.is_legacy, &it.subsystems));
            Some(format!("{:?} {entry:?}", state.abort.map(|(abort, _)| abort)))
        });
        // As text, so that the order of the fields counts.
        let outputs = [show.to_string(), listeners.to_string()];
        let seen = json!({"served": served.join(" "), "outputs": outputs, "checks": checks, "blocklist": blocklist, "entries": entries});
        Ok((seen, epoch))
    }

    /// Stops the monitor, and returns the maps of [`Self::epochs`]. Each must encode to the same bytes again.
    fn stored_maps(mut self) -> Result<Vec<GatewayMap>> {
        self.cluster.stop("a", Signal::TERM)?;
        let read = |epoch: &u64| {
            let mut tool = self.cluster.ceph_root.tool("ceph-kvstore-tool");
            tool.arg("rocksdb").arg(self.cluster.chroot_path("mon.a/store.db"));
            tool.args(["get", "nvmeofgw", &epoch.to_string(), "out"]).arg(self.cluster.chroot_path("map"));
            RunOutcome::run(&mut tool, "")?.ok()?;
            let bytes = std::fs::read(self.cluster.path("map"))?;
            let map = GatewayMap::from_bytes(&bytes).with_context(|| format!("epoch {epoch}"))?;
            ensure!(map.to_bytes() == bytes, "epoch {epoch} encodes to other bytes: {map:?}");
            Ok(map)
        };
        self.epochs.iter().map(read).collect()
    }
}

/// Clears what depends on the timing: epochs, counts of beacons, and the times in stopped timers.
fn masked(mut map: GatewayMap) -> GatewayMap {
    map.epoch = MapEpoch(0);
    for group in map.groups.values_mut().map(Arc::make_mut) {
        group.epoch = group.epoch.map(|_| MapEpoch(0));
        for gateway in group.gateways.values_mut() {
            (gateway.beacons, gateway.has_current_epoch) = (0, false);
            gateway.paths.values_mut().for_each(|path| path.timer = path.timer.filter(|it| it.running != 0));
        }
    }
    map
}
