//! A cluster with six OSDs and three clients, which is put into a situation again and again.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use moncluster_wait as wait;
use rand::RngExt;
use rand_chacha::ChaCha12Rng;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::clients::Client;
use super::snapshot::Snapshot;
use super::{Situation, items};
use crate::case::MONCLUSTER_TRIO;
use crate::cluster::{Cluster, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, up, wait_for};
use crate::outcome::RunOutcome;
use crate::runner::{Skip, World};

pub(super) const OSDS: usize = 6;
/// The PGs of the replicated pool at the start. No pool gets more than twice as many.
pub(super) const PGS: usize = 8;
const OSD_BYTES: usize = 96 << 20;
/// Reports count as final when they have not changed for this long. The OSDs send them every second.
const QUIET: Duration = Duration::from_millis(2500);
/// With short PG logs a new OSD needs a backfill, as in an aged cluster. A running OSD that is marked down stands for a stopped one.
const MORE_SETTINGS: &str = "osd crush update on start = false\nosd class update on start = false\n\
    osd min pg log entries = 12\nosd max pg log entries = 12\nosd pg log trim min = 1\n\
    osd max markdown count = 100000\nmon osd down out interval = 0\nmon min osdmap epochs = 100000\n\
    osd op queue = wpq\nosd max backfills = 16\nosd backfill retry interval = 1\nosd max scrubs = 0\n\
    osd delete sleep hdd = 0\nosd delete sleep ssd = 0\nosd heartbeat interval = 1\nosd mon report interval = 1\n\
    mgr stats period = 1\nmgr tick period = 1\ntarget max misplaced ratio = 1\n\
    mon allow pool delete = true\nosd op num shards = 1\n";
const STRETCH_RULE: &str = "rule domains {\nid 9\ntype replicated\nmin_size 1\nmax_size 10\nstep take default\n\
    step choose firstn 0 type datacenter\nstep chooseleaf firstn 2 type host\nstep emit\n}";

impl Situation {
    /// Returns the rack or site in which an OSD's host starts.
    pub(super) fn domain(self, osd: usize) -> String {
        if self == Self::Stretched {
            format!("datacenter=d{}", osd / 3)
        } else {
            format!("rack=r{}", osd / 2)
        }
    }
}

pub(super) struct Live {
    situation: Situation,
    /// The epoch that a reset returns to.
    first_epoch: u64,
    /// Object locators, of which each PG has at least one.
    keys: Vec<String>,
    /// The last one may use only the original pools.
    clients: Vec<Client>,
    admin: mon_client::Client,
    runtime: Runtime,
    _daemons: Daemons,
    pub(super) cluster: Cluster,
}

impl Live {
    pub(super) fn start(world: &World, situation: Situation) -> Result<Self> {
        let settings =
            SETTINGS.replace("536870912", &OSD_BYTES.to_string()).replace("grace = 10", "grace = 60");
        // The limit is in the OSDs' ceph.conf, so the config database does not show it.
        let limit = if situation == Situation::Crowded { "[osd]\nmon max pg per osd = 4" } else { "" };
        let settings = format!("{settings}{MORE_SETTINGS}{limit}");
        let mons = if situation == Situation::Stretched { MONCLUSTER_TRIO } else { &MONCLUSTER_TRIO[..1] };
        let plan = Plan { mons, key_type: "aes", settings: &settings };
        let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
        for option in ["mgr/balancer/active", "mgr/devicehealth/enable_monitoring", "mgr/progress/enabled"] {
            cluster.ceph(&["config", "set", "mgr", option, "false", "--force"])?.ok()?;
        }
        cluster.ceph(&["osd", "pool", "create", "data", &PGS.to_string()])?.ok()?;
        let mut daemons = Daemons::default();
        daemons.new_manager(&cluster, "x")?;
        (0..OSDS).try_for_each(|id| daemons.new_osd(&cluster, id))?;
        wait_for(&cluster, "the OSDs", up(OSDS as u64))?;
        let runtime = Runtime::new()?;
        let admin = runtime.block_on(mon_client::Client::open(cluster.target()?))?;
        let (keys, clients) = (Vec::new(), Vec::new());
        let mut live =
            Self { situation, first_epoch: 0, keys, clients, admin, runtime, _daemons: daemons, cluster };
        live.create_layout()?;
        live.keys = live.find_keys()?;
        wait_for(&live.cluster, "the manager", |status| status["mgrmap"]["available"] == true)?;
        let clean = live.settle(Snapshot::is_clean)?;
        live.first_epoch = clean.epoch;
        (0..3).try_for_each(|_| live.must_write(""))?;
        if situation == Situation::NearlyFull {
            let size = OSD_BYTES * 3 / 4 / clean.replicas_max() / 2;
            live.clients[0].send(&json!({"pools": [1], "keys": live.keys, "size": size, "prefix": "fill"}));
            live.clients[0].receive(Instant::now() + DAEMON_TIMEOUT).map_err(|why| anyhow!(why))?;
        }
        Ok(live)
    }

    fn create_layout(&self) -> Result<()> {
        for id in 0..OSDS {
            let place = ["root=default".into(), self.situation.domain(id), format!("host=h{id}")];
            self.query(json!({"prefix": "osd crush add", "id": id, "weight": 1.0, "args": place}))?;
        }
        let oldest_client = if self.cluster.ceph_root.release >= 18 { "reef" } else { "luminous" };
        self.run(&format!(
            "osd crush set-device-class ssd 0 2 4; osd crush set-device-class hdd 1 3 5; osd crush add-bucket spare root
             osd crush rule create-replicated hosts default host; osd crush rule create-replicated spare spare host
             osd crush rule create-replicated fast default host ssd
             osd set-require-min-compat-client {oldest_client} --yes-i-really-mean-it"
        ))?;
        for (user, caps) in [
            ("new", "allow rw"),
            ("old", "allow rw"),
            ("restricted", "profile rbd pool=data, profile rbd pool=coded"),
        ] {
            let user = format!("client.{user}");
            let key = self
                .cluster
                .ceph(&["auth", "get-or-create", &user, "mon", "profile rbd", "osd", caps])?
                .ok()?;
            fs::write(self.cluster.path(&format!("{user}.keyring")), key)?;
        }
        if self.situation != Situation::Stretched {
            return self.run(
                "osd crush rule create-replicated domains default rack; osd pool set data crush_rule domains
                 osd erasure-code-profile set coded k=2 m=2 crush-failure-domain=host; osd pool create coded 4 4 erasure coded",
            );
        }
        let script = format!(
            "cd {}; ceph -c ceph.conf osd getcrushmap -o crush; (crushtool -d crush; echo '{STRETCH_RULE}') > crush.txt
             crushtool -c crush.txt -o crush; ceph -c ceph.conf osd setcrushmap -i crush",
            self.cluster.chroot_path("").display()
        );
        RunOutcome::run(self.cluster.ceph_root.tool("sh").args(["-ec", &script]), "")?.ok()?;
        self.run(
            "mon set election_strategy connectivity; mon set_location a datacenter=d0; mon set_location b datacenter=d1
             mon set_location c datacenter=d2; mon enable_stretch_mode c domains datacenter",
        )
    }

    /// Finds a name for each value of the hash's last hex digit.
    fn find_keys(&self) -> Result<Vec<String>> {
        let mut keys = BTreeMap::new();
        for key in (0..100).map(|number| format!("k{number}")) {
            let place = self.query(json!({"prefix": "osd map", "pool": "data", "object": key}))?;
            keys.insert(place["raw_pgid"].as_str().and_then(|id| id.chars().next_back()), key);
        }
        ensure!(keys.len() == 2 * PGS, "the objects miss a PG: {keys:?}");
        Ok(keys.into_values().collect())
    }

    /// Runs commands with Ceph's CLI. Semicolons or lines separate them.
    pub(super) fn run(&self, commands: &str) -> Result<()> {
        let mut commands =
            commands.split_terminator([';', '\n']).map(|it| it.split_whitespace().collect::<Vec<_>>());
        commands.try_for_each(|words| self.cluster.ceph(&words)?.ok().map(drop))
    }

    fn query(&self, mut command: Value) -> Result<Value> {
        command["format"] = "json".into();
        let reply = self.admin.command(command.to_string(), Vec::new().into());
        let reply = self.runtime.block_on(async { tokio::time::timeout(DAEMON_TIMEOUT, reply).await })??;
        ensure!(reply.code == 0, "{command}: {}", reply.message);
        // Ceph prints the read balance of a pool without OSDs as `inf` or `nan`.
        let text = String::from_utf8_lossy(&reply.output)
            .replace(":inf", ":0")
            .replace(":nan", ":0")
            .replace(":-nan", ":0");
        if text.trim().is_empty() { Ok(Value::Null) } else { serde_json::from_str(&text).context(command) }
    }

    /// Puts the clean cluster into its situation.
    pub(super) fn enter(&mut self, rng: &mut ChaCha12Rng) -> Result<Snapshot> {
        let osd = rng.random_range(0..OSDS);
        let stop = format!("osd set-group noup osd.{osd}; osd down {osd}");
        let state = match self.situation {
            Situation::Crowded | Situation::NearlyFull | Situation::Stretched => "clean",
            Situation::Degraded => self.run(&stop).map(|()| "undersized")?,
            Situation::Backfilling => {
                self.run(&format!("osd set nobackfill; osd out {osd}")).map(|()| "backfill")?
            }
            Situation::Recovering => {
                self.run(&format!("osd set norecover; {stop}"))?;
                self.must_write("missed")?;
                self.run(&format!("osd unset-group noup osd.{osd}")).map(|()| "recover")?
            }
        };
        self.must_write("")?;
        self.settle(|now| now.all(|it| it.starts_with("active")) && !now.all(|it| !it.contains(state)))
    }

    fn allow_boots(&self) -> Result<()> {
        let osds: Vec<_> = (0..OSDS).map(|id| format!("osd.{id}")).collect();
        self.query(json!({"prefix": "osd unset-group", "flags": "noup", "who": osds})).map(drop)
    }

    pub(super) fn await_all_osds(&self) -> Result<Snapshot> {
        self.allow_boots()?;
        wait_for(&self.cluster, "all OSDs", up(OSDS as u64))?;
        self.settle(|now| now.all(|state| state.starts_with("active") && !moves(state)))
    }

    /// Returns to the first layout, and waits until all PGs are clean.
    pub(super) fn reset(&mut self) -> Result<()> {
        let set_ratios = |ratios: [f64; 3]| {
            let mut ratios = ["nearfull", "backfillfull", "full"].into_iter().zip(ratios);
            ratios.try_for_each(|(kind, ratio)| {
                self.query(json!({"prefix": format!("osd set-{kind}-ratio"), "ratio": ratio})).map(drop)
            })
        };
        self.allow_boots()?;
        for flag in ["nobackfill", "norecover"] {
            self.query(json!({"prefix": "osd unset", "key": flag}))?;
        }
        self.query(json!({"prefix": "osd undo-to", "epoch": self.first_epoch}))?;
        set_ratios([0.85, 1.0, 1.0])?;
        // An OSD at its limit of PGs forgets at the next map that it owes a backfill target (`OSD::consume_map`), and
        // the PG is stuck until it peers again.
        let repeers = if self.situation == Situation::Crowded { 2 * PGS } else { 0 };
        for _ in 0..repeers {
            let now = self.settle(|now| now.is_clean() || now.activating().is_some())?;
            let Some(pg) = now.activating() else { break };
            self.query(json!({"prefix": "pg repeer", "pgid": pg}))?;
        }
        self.settle(Snapshot::is_clean).context("after the undo")?;
        set_ratios([0.85, 0.9, 0.95])
    }

    /// Writes right after a change, and again when the PGs have come to rest. The inner error describes a stall.
    pub(super) fn observe(&mut self, timeout: Duration) -> Result<Result<Snapshot, String>> {
        if let Err(stall) = self.write("", timeout)? {
            return Ok(Err(stall));
        }
        let is_held = matches!(self.situation, Situation::Backfilling | Situation::Recovering);
        let after = self.settle(|now| now.all(|it| !it.contains("peering") && (is_held || !moves(it))))?;
        Ok(self.write("", timeout)?.map(|()| after))
    }

    fn settle(&self, holds: impl Fn(&Snapshot) -> bool) -> Result<Snapshot> {
        let mut last = None;
        let settled = wait::until("the PGs to settle", DAEMON_TIMEOUT, || {
            let now = Snapshot::new(
                &self.query(json!({"prefix": "osd dump"}))?,
                &self.query(json!({"prefix": "osd tree"}))?,
                &self.query(json!({"prefix": "pg dump", "dumpcontents": ["pgs_brief"]}))?,
            );
            if holds(&now) && last.as_ref() == Some(&now) {
                return Ok(Some(now));
            }
            last = Some(now);
            wait::hold(QUIET);
            Ok(None)
        });
        settled.with_context(|| format!("{last:?}"))
    }

    fn must_write(&mut self, prefix: &str) -> Result<()> {
        self.write(prefix, DAEMON_TIMEOUT)?.map_err(|stall| anyhow!("before a change, {stall}"))
    }

    /// Has every client write to every PG that it may use. After a stall, the next call starts new clients.
    fn write(&mut self, prefix: &str, timeout: Duration) -> Result<Result<(), String>> {
        if self.clients.is_empty() {
            for (user, release) in [
                ("client.new", self.cluster.ceph_root.release),
                ("client.old", 14),
                ("client.restricted", 16),
            ] {
                let root = self
                    .cluster
                    .ceph_root
                    .other_release(release)
                    .ok_or_else(|| Skip(format!("no Ceph {release} here")))?;
                self.clients.push(Client::start(&self.cluster, &root, user)?);
            }
        }
        let map = self.query(json!({"prefix": "osd dump"}))?;
        let is_original = |pool: &Value| pool["pool"] == 1 || pool["erasure_code_profile"] == "coded";
        for (client, uses_all) in self.clients.iter_mut().zip([true, true, false]) {
            let pools: Vec<_> =
                items(&map["pools"]).filter(|it| uses_all || is_original(it)).map(|it| &it["pool"]).collect();
            client.send(&json!({"pools": pools, "keys": self.keys, "size": 100, "prefix": prefix}));
        }
        let deadline = Instant::now() + timeout;
        let result = self.clients.iter().try_for_each(|client| client.receive(deadline));
        Ok(result.inspect_err(|_| self.clients.clear()))
    }
}

/// Whether a PG in this state is still copying objects.
fn moves(state: &str) -> bool {
    (state.contains("backfill") || state.contains("recover")) && !state.contains("toofull")
}
