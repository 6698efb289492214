//! Arguments for generated commands: mostly names that exist in the cluster, sometimes ones that nearly do.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::state::State;

/// Two valid cephx keys.
const KEYS: [&str; 2] =
    ["AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==", "AQAAAAAAAAAAABAAAQEBAQEBAQEBAQEBAQEBAQ=="];

/// Options of each type, and some that change what the monitor accepts.
const OPTIONS: &str = "osd_pool_default_size osd_pool_default_min_size osd_pool_default_pg_num mon_max_pg_per_osd \
    osd_pool_default_flag_nodelete osd_memory_target osd_max_backfills osd_scrub_sleep osd_op_queue debug_osd \
    rbd_cache rgw_dns_name mds_cache_memory_limit no_such_option mon_fake_pool_delete mon_max_pool_pg_num \
    mon_osd_max_initial_pgs osd_crush_update_weight_set osd_pool_default_pgp_num osd_pool_default_flag_bulk \
    osd_pool_default_crush_rule osd_pool_default_ec_fast_read osd_tier_default_cache_hit_set_count";

const CAPS: [&[&str]; 7] = [
    &["mon", "allow r", "mon", "allow rw"],
    &["mon", "allow r"],
    &["mon", "profile rbd", "osd", "profile rbd pool=p0"],
    &["mon", "allow r", "osd", "allow rw tag cephfs data=f0", "mds", "allow rw path=/a"],
    &["mon", "allow nonsense"],
    &["osd", "allow rwx pool p1 namespace x"],
    &["mon"],
];

const PROFILES: [&str; 12] = [
    "k=2 m=1",
    "k=3 m=2 crush-failure-domain=osd",
    "k=2 m=2 crush-device-class=ssd",
    "k=2 m=1 plugin=jerasure technique=cauchy_good",
    "k=2 m=2 plugin=jerasure technique=liberation",
    "k=2 m=1 plugin=isa",
    "plugin=clay",
    "plugin=shec",
    "plugin=lrc k=4 m=2 l=3",
    "k=1 m=1",
    "k=2 m=1 crush-root=nowhere",
    "k=2 m=1 stripe_unit=8K",
];

/// Returns the UUID of the OSD with this ID.
pub(super) fn uuid(number: usize) -> String {
    format!("{number:08}-0000-4000-8000-000000000001")
}

pub(super) struct Arguments<'a> {
    rng: &'a mut ChaCha8Rng,
    state: &'a State,
    prefix: &'a str,
    /// The command so far: later arguments depend on earlier ones.
    command: Value,
}

impl<'a> Arguments<'a> {
    pub(super) fn new(rng: &'a mut ChaCha8Rng, state: &'a State, prefix: &'a str) -> Self {
        Self { rng, state, prefix, command: json!({"prefix": prefix, "format": "json"}) }
    }

    /// Generates the command, with values that the `ceph` CLI's parser would accept.
    pub(super) fn command(&mut self, parameters: &[Value]) -> Value {
        for parameter in parameters {
            let text = |key: &str| parameter[key].as_str().unwrap_or_default();
            let (name, is_optional) =
                (text("name"), parameter["req"] == "false" || parameter["req"] == false);
            let likelihood = match name {
                "val" => 0.95,
                "epoch" | "prior_version" => 0.2,
                "pool2" | "profile" | "caps" => 0.85,
                _ if name.starts_with("yes_i_") => 0.7,
                _ if self.prefix == "osd pool create" => 0.15,
                _ => 0.5,
            };
            if !is_optional || self.rng.random_bool(likelihood) {
                self.command[name] = match text("n") {
                    "N" => self.list(name, parameter),
                    _ => self.value(name, parameter),
                };
            }
        }
        self.command.clone()
    }

    /// Generates a librados call that needs no OSD.
    pub(super) fn call(&mut self) -> (&'static str, Vec<Value>) {
        let pool = json!(self.pool());
        match self.rng.random_range(0..14) {
            13 => ("first_config", Vec::new()),
            12 => ("tell", vec![json!(self.word("mon_status sessions ops version nonsense"))]),
            0 => ("create_pool", vec![json!(self.fresh("p"))]),
            1 => ("delete_pool", vec![pool]),
            2 | 3 => ("create_snap", vec![pool, json!(self.word("s0 s1"))]),
            4 | 5 => ("remove_snap", vec![pool, json!(self.word("s0 s1"))]),
            6..9 => ("create_self_managed_snap", vec![pool]),
            _ => ("remove_self_managed_snap", vec![pool, json!(self.rng.random_range(1..5))]),
        }
    }

    /// Generates commands that create a client with grants of its own, add paths with `fs authorize`, and remove the client.
    ///
    /// ceph-mon 20 garbles most grants in a cap that it rewrites. So either the `mon` and `osd` caps already cover the one
    /// file system, or they have only grants that ceph-mon can write.
    pub(super) fn authorizations(&mut self) -> Vec<Value> {
        let (entity, fs, is_covered) = ("client.host", self.file_system(), self.rng.random_bool(0.5));
        let (mon, osd) = match is_covered {
            true => (
                format!("allow r fsname={fs}, profile rbd"),
                format!("allow rw tag cephfs data={fs}, allow rwx pool=p0"),
            ),
            false => ("allow r".to_owned(), "allow rwx".to_owned()),
        };
        let caps = json!(["mon", mon, "osd", osd, "mds", format!("allow rw fsname={fs} path=/a")]);
        let mut commands = vec![json!({"prefix": "auth add", "entity": entity, "caps": caps})];
        for _ in 0..3 {
            let fs = if is_covered { fs.clone() } else { self.file_system() };
            let grant = [self.word("/ /a /b /a/b"), self.word("rw rwp rws rwps")];
            commands
                .push(json!({"prefix": "fs authorize", "filesystem": fs, "entity": entity, "caps": grant}));
        }
        commands.push(json!({"prefix": "auth rm", "entity": entity}));
        commands
    }

    /// Generates the input of `osd new`.
    pub(super) fn secrets(&mut self) -> String {
        let key = self.word(&KEYS.join(" "));
        let lockbox =
            format!(r#""cephx_lockbox_secret": "{key}", "dmcrypt_key": "{}""#, self.word("one two"));
        match self.rng.random_range(0..8) {
            0 => format!(r#"{{"cephx_secret": "{key}"}}"#),
            1 => format!(r#"{{"cephx_secret": "{key}", {lockbox}}}"#),
            2 => format!(r#"{{"cephx_secret": "{key}", {lockbox},}}"#),
            3 => format!("{{{lockbox}}}"),
            4 => format!(r#"{{"crush_device_class": "{}"}}"#, self.class()),
            _ => String::new(),
        }
    }

    /// Generates the input of `auth import`.
    pub(super) fn keyring(&mut self) -> String {
        let (entity, key) = (self.text("entity"), self.word(&KEYS.join(" ")));
        let caps = CAPS.choose(self.rng).into_iter().flat_map(|words| words.chunks_exact(2));
        let caps: String = caps.map(|cap| format!("caps {} = \"{}\"\n", cap[0], cap[1])).collect();
        format!("[{entity}]\nkey = {key}\n{caps}")
    }

    /// Generates the input of `config assimilate-conf`.
    pub(super) fn conf_file(&mut self) -> String {
        let section = self.word("global mon osd osd.1 client.t0");
        format!("[{section}]\n{} = {}\n", self.text("name"), self.text("value"))
    }

    fn list(&mut self, name: &str, parameter: &Value) -> Value {
        match (name, self.prefix) {
            ("args", "mon set_location") => json!([self.word("rack=rack0 rack=rack1 rack=rack2 host=h0")]),
            ("args", _) => self.location().into(),
            ("profile", _) => {
                PROFILES.choose(self.rng).into_iter().flat_map(|words| words.split(' ')).collect()
            }
            ("caps", "fs authorize") => {
                let grant = [self.word("/ /a"), self.word("r rw rw rwp rws rwps rwsp x")];
                grant.into_iter().chain(self.rng.random_bool(0.2).then(|| "root_squash".into())).collect()
            }
            ("caps", _) => json!(CAPS.choose(self.rng)),
            _ => {
                let most = if name == "id" { 4 } else { 2 };
                (0..self.rng.random_range(1..=most)).map(|_| self.value(name, parameter)).collect()
            }
        }
    }

    fn value(&mut self, name: &str, parameter: &Value) -> Value {
        let text = |key: &str| parameter[key].as_str().unwrap_or_default();
        let mut range = text("range").split('|').map(|bound| bound.parse::<f64>().ok());
        let (low, high) =
            (range.next().flatten().unwrap_or(f64::MIN), range.next().flatten().unwrap_or(f64::MAX));
        match text("type") {
            "CephBool" => json!(self.rng.random_bool(0.95)),
            "CephInt" if self.prefix.starts_with("osd pool stretch") => {
                json!(self.number("0 1 2 2 2 3 3 4") as i64)
            }
            // The two clusters number their epochs differently, so only one that neither has is comparable.
            "CephInt" if ["epoch", "prior_version"].contains(&name) => json!(1_000_000),
            "CephInt" if name.ends_with("_id") => {
                let fs_name = &self.command[name.replace("_id", "_name")];
                let mut all = self.state.of("fs dump")["filesystems"].as_array().into_iter().flatten();
                let named = all.find(|fs| fs["mdsmap"]["fs_name"] == *fs_name);
                named.filter(|_| self.rng.random_bool(0.9)).map_or_else(|| json!(1), |fs| fs["id"].clone())
            }
            "CephChoices" => json!(self.word(&text("strings").replace('|', " "))),
            "CephInt" => json!(self.number("-1 0 1 1 2 2 3 4 8 12 16 100").clamp(low, high) as i64),
            "CephFloat" if name == "expire" => json!(10_000.0),
            "CephFloat" => json!(self.number("0 0.25 0.5 0.9 1 1 2.5").clamp(low, high)),
            "CephOsdName" => json!(self.osd()),
            "CephUUID" => json!(uuid(self.rng.random_range(0..10))),
            "CephPgid" => json!(format!("{}.{}", self.id("pools", "pool"), self.rng.random_range(0..5))),
            "CephEntityAddr" | "CephIPAddr" => {
                json!(self.word("192.0.2.1:0/0 192.0.2.1:6800/7 192.0.2.2 192.0.2.0/24 [2001:db8::1]:0/3 x"))
            }
            _ => json!(self.text(name)),
        }
    }

    fn text(&mut self, name: &str) -> String {
        let prefix = self.prefix;
        let is = |start: &str| prefix.starts_with(start);
        match name {
            "pool" if is("osd pool create") => self.fresh("p"),
            "destpool" => self.fresh("p"),
            "pool2" => self.command["pool"].as_str().unwrap_or_default().to_owned(),
            "pool" if is("osd tier") && !is("osd tier add") => self.pool_where(|pool| {
                if is("osd tier cache-mode") { pool["tier_of"] != -1 } else { !pool["tiers"][0].is_null() }
            }),
            "tierpool" | "overlaypool" if !is("osd tier add") => {
                self.pool_where(|pool| pool["tier_of"] != -1)
            }
            "pool" if is("osd pool stretch") => {
                self.pool_where(|pool| pool["peering_crush_bucket_count"] != 0)
            }
            "pool" if is("osd crush weight-set r") => {
                let sets = &self.state.of("osd crush dump")["choose_args"];
                self.pool_where(|pool| !sets[pool["pool"].to_string()].is_null())
            }
            "pool" | "srcpool" | "tierpool" | "overlaypool" | "metadata" | "data" => self.pool(),
            "fs_name" if is("fs new") => self.fresh("f"),
            "new_fs_name" => self.fresh("f"),
            "fs_name" | "filesystem" | "fs1_name" | "fs2_name" => self.file_system(),
            "role" | "role_or_gid" if self.rng.random_bool(0.3) => self.word("0 1 m 1:0 f0:1 nonsense"),
            "role" | "role_or_gid" => format!("{}:0", self.file_system()),
            "who" | "ids" | "id" if is("mds ") || is("mgr ") => self.word("m x 1 nonsense"),
            "id" | "ids" | "name" | "tiebreaker_mon" if is("mon ") => self.word("a a b c c d"),
            "strategy" => self.word("classic disallow connectivity connectivity nonsense"),
            "feature_name" => self.word("kraken pacific reef nonsense"),
            "dividing_bucket" => self.word("rack rack host nonsense"),
            "module" => self.word("iostat balancer nfs nonsense"),
            "property" => self.word("arch osd_objectstore nonsense"),
            "key_type" => self.word("aes aes256k aes256k preferred nonsense"),
            "key" | "value" if is("osd pool application") => self.word("a b data all"),
            "entity" => self.word("client.t0 client.t1 client.t2 osd.1 mds.a nonsense"),
            "class" => self.class(),
            "srcname" if is("osd crush class") => self.class(),
            "dstname" if is("osd crush class") => self.word("hdd ssd nvme"),
            "name" if is("osd crush rule create") => self.fresh("r"),
            "dstname" if is("osd crush rule") => self.fresh("r"),
            "name" | "srcname" if is("osd crush rule") => self.rule(),
            "rule" | "crush_rule" | "new_crush_rule" => self.rule(),
            "name" if is("osd erasure-code-profile") => self.word("e0 e1 default"),
            "profile" | "erasure_code_profile" => self.word("e0 e1 default"),
            "name" | "key" if is("config ") => self.word(OPTIONS),
            "who" if is("config ") => {
                self.word("global mon osd osd.1 osd/host:h0 osd/class:ssd client.t0 mds bad.")
            }
            // ceph-mon truncates such a number for the options of pools.
            "value" if self.command["name"].to_string().contains("memory") => self.word("4G 1 -1 text"),
            "value" if is("config ") => self.word("1 2 3 8 true false 0.5 wpq 5/5 -1 text"),
            "name" if is("osd crush add-bucket") => self.fresh("h"),
            "dstname" => self.fresh("h"),
            "root" | "bucket" | "source" | "dest" | "ancestor" | "srcname" => self.bucket(),
            "name" | "item" | "node" if self.rng.random_bool(0.4) => format!("osd.{}", self.osd()),
            "name" | "item" | "node" => self.bucket(),
            "type" | "peering_crush_bucket_barrier" => self.word("host host rack root osd nonsense"),
            "who" if self.rng.random_bool(0.3) => self.bucket(),
            "who" if self.rng.random_bool(0.2) => self.class(),
            "ids" | "who" if self.rng.random_bool(0.2) => {
                self.word("all any nonsense osd.1 -1 +1 65535 1234567")
            }
            "ids" | "who" => self.osd().to_string(),
            "flags" => self.word("noout noup noin,nodown nonsense"),
            "version" => self.word("firefly hammer jewel luminous luminous mimic reef nonsense"),
            "weights" => format!("{{'{}': '{}'}}", self.osd(), self.word("0 32768 65536 x")),
            "snap" => self.word("s0 s1"),
            "app" => self.word("rbd cephfs rgw"),
            "code" => self.word("OSDMAP_FLAGS OSD_DOWN OSD_FLAGS NO_SUCH_CHECK"),
            "ttl" => self.word("1h 2d nonsense"),
            "range" => self.word("range"),
            "uuid" => uuid(self.rng.random_range(0..2)),
            "remote_cluster_spec" => self.word("client.mirror@site client.mirror nonsense"),
            // ceph-mon never replies to another value.
            "val" if is("mgr set") => self.word("true false"),
            "val" => self.setting(),
            _ => self.word("a b a/b"),
        }
    }

    /// Generates a value for the variable of `osd pool set`, `fs set` or a similar command.
    fn setting(&mut self) -> String {
        let var = self.command["var"].as_str().unwrap_or_default().to_owned();
        if self.rng.random_bool(0.15) {
            return self.word("-1 0 1 0.5 1.5 1K 1000000 true nonsense unset");
        }
        let has = |parts: &str| parts.split(' ').any(|part| var.contains(part));
        match () {
            () if var == "crush_rule" => self.rule(),
            () if var == "dedup_tier" => self.pool(),
            () if var == "read_ratio" => self.word("0 30 70 100"),
            () if has("autoscale_mode") => self.word("on off warn"),
            () if has("hit_set_type") => self.word("bloom explicit_hash none"),
            () if has("compression_mode") => self.word("none passive aggressive force"),
            () if has("algorithm") => self.word("snappy zstd fastcdc sha1"),
            () if has("csum_type") => self.word("crc32c xxhash32 none"),
            () if has("ratio fpp bias") => self.word("0 0.2 0.8 1"),
            () if has("_num") => self.word("1 2 4 8 12 16"),
            () if has("size max_ min_ count period interval priority timeout autoclose rate")
                && !has("nosize") =>
            {
                self.word("1 2 3 4 60 65536")
            }
            () if self.prefix == "fs required_client_features" => self.word("reply_encoding 9 10 nonsense"),
            () if self.prefix == "osd pool set-quota" => self.word("0 10 1K 5G"),
            () => self.word("true false 1 0 yes no"),
        }
    }

    fn location(&mut self) -> Vec<String> {
        let mut words = Vec::new();
        for (kind, names, likelihood) in [
            ("host", "h0 h1 h2 h3 h4", 0.6),
            ("rack", "rack0 rack1", 0.4),
            ("root", "default default other", 0.7),
        ] {
            if self.rng.random_bool(likelihood) {
                words.push(format!("{kind}={}", self.word(names)));
            }
        }
        if words.is_empty() {
            words.push(self.word("root=default root=h0 nonsense=x host"));
        }
        words
    }

    fn pool(&mut self) -> String {
        self.existing("osd dump", "pools", "/pool_name", "p")
    }

    /// Picks a pool, mostly one that satisfies a condition if there is one.
    fn pool_where(&mut self, is_wanted: impl Fn(&Value) -> bool) -> String {
        let pools = self.state.of("osd dump")["pools"].as_array().into_iter().flatten();
        let names: Vec<&str> =
            pools.filter(|pool| is_wanted(pool)).filter_map(|pool| pool["pool_name"].as_str()).collect();
        let name = names.choose(self.rng).copied().filter(|_| self.rng.random_bool(0.7));
        name.map_or_else(|| self.pool(), str::to_owned)
    }

    fn file_system(&mut self) -> String {
        self.existing("fs dump", "filesystems", "/mdsmap/fs_name", "f")
    }

    fn rule(&mut self) -> String {
        self.existing("osd crush dump", "rules", "/rule_name", "r")
    }

    fn bucket(&mut self) -> String {
        self.existing("osd crush dump", "buckets", "/name", "h")
    }

    fn class(&mut self) -> String {
        self.word("hdd hdd ssd ssd nvme")
    }

    fn osd(&mut self) -> i64 {
        self.id("osds", "osd")
    }

    /// Picks the ID of an entry of a list in the OSD map, or occasionally one that may not exist.
    fn id(&mut self, list: &str, key: &str) -> i64 {
        let entries = self.state.of("osd dump")[list].as_array().map_or(&[][..], Vec::as_slice);
        let existing = entries.choose(self.rng).and_then(|entry| entry[key].as_i64());
        existing.filter(|_| self.rng.random_bool(0.85)).unwrap_or_else(|| self.rng.random_range(0..10))
    }

    /// Picks the name of an entry of a list in the state, or occasionally a name that may not exist.
    fn existing(&mut self, command: &str, list: &str, name: &str, stem: &str) -> String {
        let entries = self.state.of(command)[list].as_array().into_iter().flatten();
        // The `ceph` command rejects the `~` in the names of shadow buckets.
        let names =
            entries.filter_map(|entry| entry.pointer(name)?.as_str()).filter(|name| !name.contains('~'));
        let name = names.collect::<Vec<_>>().choose(self.rng).map(|name| (*name).to_owned());
        name.filter(|_| self.rng.random_bool(0.92))
            .unwrap_or_else(|| format!("{stem}{}", self.rng.random_range(0..16)))
    }

    fn fresh(&mut self, stem: &str) -> String {
        format!("{stem}{}", self.rng.random_range(0..8))
    }

    fn number(&mut self, words: &str) -> f64 {
        self.word(words).parse().unwrap_or_default()
    }

    fn word(&mut self, words: &str) -> String {
        words.split_whitespace().collect::<Vec<_>>().choose(self.rng).copied().unwrap_or_default().to_owned()
    }
}
