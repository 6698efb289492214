//! Parses the JSON output of monitor commands. A missing field is an error: a default could look like a safe state.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use moncluster_api::CephRelease;
use moncluster_api::storage::PgStatus;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Bucket, Ceph, Ciphers, Filesystem, KeyFact, MapOsd, Pool, Registered, Version};

type Parsed<T> = Result<T, String>;
type Object = BTreeMap<String, Value>;

/// `CEPH_MDSMAP_ALLOW_STANDBY_REPLAY`.
const ALLOW_STANDBY_REPLAY: u64 = 1 << 5;

impl Ceph {
    /// The commands whose outputs [`Ceph::parse`] takes.
    pub const COMMANDS: [&str; 9] = [
        "status",
        "mon dump",
        "osd dump",
        "osd tree",
        "osd crush rule dump",
        "osd versions",
        "fs dump",
        "mgr stat",
        "mgr metadata",
    ];

    /// Builds the state from the outputs of [`Ceph::COMMANDS`].
    ///
    /// # Errors
    /// Names the field that is missing or invalid.
    pub fn parse(outputs: &[Value], keys: BTreeMap<String, KeyFact>) -> Parsed<Self> {
        let [status, monmap, osdmap, tree, rules, versions, fsmap, mgr, mgr_metadata] = outputs else {
            return Err("the output of a command is missing".into());
        };
        let rules: BTreeMap<i64, String> =
            each(rules, "", |it| Ok((get(it, "/rule_id")?, get(it, "/rule_name")?)))?;
        let tree = Tree::parse(tree)?;
        let mut daemons = parse_mds_daemons(fsmap)?;
        for it in list(mgr_metadata, "")? {
            let ip = it["addr"].as_str().unwrap_or_default().to_owned();
            let registered = Registered { ip, active: it["name"] == mgr["active_name"] };
            daemons.insert(format!("mgr.{}", get::<String>(it, "/name")?), registered);
        }
        Ok(Self {
            fsid: get(status, "/fsid")?,
            health: get(status, "/health/status")?,
            checks: get::<Object>(status, "/health/checks")?.into_keys().collect(),
            mutes: each(status, "/health/mutes", |it| get::<String>(it, "/code"))?,
            mon_release: get(monmap, "/min_mon_release")?,
            require_osd_release: CephRelease::from_name(&get::<String>(osdmap, "/require_osd_release")?),
            // An unknown version counts as the oldest, which holds an upgrade back.
            osd_versions: get::<Object>(versions, "")?
                .keys()
                .map(|it| Version::parse(it).unwrap_or(Version(0, 0, 0)))
                .collect(),
            ciphers: parse_ciphers(monmap)?,
            keys,
            mgr_available: get(mgr, "/available")?,
            modules: get(status, "/mgrmap/modules")?,
            daemons,
            osds: each(osdmap, "/osds", |it| parse_osd(it, &tree))?,
            pools: each(osdmap, "/pools", |it| parse_pool(it, &rules))?,
            buckets: tree
                .buckets
                .iter()
                .map(|(id, it)| (it.name.clone(), [vec![it.clone()], tree.location(*id)].concat()))
                .collect(),
            flags: get(osdmap, "/flags_set")?,
            rules: rules.into_values().collect(),
            filesystems: each(fsmap, "/filesystems", parse_filesystem)?,
            pgs: parse_pgs(status, osdmap)?,
            capacity_bytes: get(status, "/pgmap/bytes_total")?,
            used_bytes: get(status, "/pgmap/bytes_used")?,
        })
    }
}

fn parse_ciphers(monmap: &Value) -> Parsed<Ciphers> {
    if !list(monmap, "/features/persistent")?.iter().any(|it| it == "cephx_auth_aes256k") {
        return Ok(Ciphers::default());
    }
    let allowed = list(monmap, "/auth_allowed_ciphers")?;
    Ok(Ciphers {
        allows_aes256k: allowed.iter().any(|it| it["name"] == "aes256k"),
        forbids_aes: allowed.iter().all(|it| it["name"] != "aes"),
        service_aes256k: get::<String>(monmap, "/auth_service_cipher/name")? == "aes256k",
    })
}

fn parse_pgs(status: &Value, osdmap: &Value) -> Parsed<PgStatus> {
    // The manager's count lags behind a new pool.
    let in_pools: Vec<u32> = each(osdmap, "/pools", |it| get(it, "/pg_num"))?;
    let total = get::<u32>(status, "/pgmap/num_pgs")?.max(in_pools.iter().sum());
    let mut pgs = PgStatus { total, active: 0, clean: 0 };
    for group in list(status, "/pgmap/pgs_by_state")? {
        let (name, count): (String, u32) = (get(group, "/state_name")?, get(group, "/count")?);
        let has = |state: &str| name.split('+').any(|it| it == state);
        if has("active") && !["stale", "laggy", "wait"].into_iter().any(has) {
            pgs.active += count;
            // A PG stays `clean+remapped` if CRUSH finds too few failure domains for it.
            pgs.clean += if has("clean") && !has("remapped") { count } else { 0 };
        }
    }
    Ok(pgs)
}

/// The output of `osd tree`, by item ID.
struct Tree {
    parents: BTreeMap<i64, (i64, Bucket)>,
    weights: BTreeMap<i64, f64>,
    buckets: Vec<(i64, Bucket)>,
}

impl Tree {
    fn parse(output: &Value) -> Parsed<Self> {
        let mut tree = Self { parents: BTreeMap::new(), weights: BTreeMap::new(), buckets: Vec::new() };
        for node in list(output, "/nodes")? {
            let id: i64 = get(node, "/id")?;
            if id >= 0 {
                tree.weights.insert(id, get(node, "/crush_weight")?);
                continue;
            }
            let bucket = Bucket { kind: get(node, "/type")?, name: get(node, "/name")? };
            let children: Vec<i64> = get(node, "/children")?;
            tree.parents.extend(children.into_iter().map(|child| (child, (id, bucket.clone()))));
            tree.buckets.push((id, bucket));
        }
        Ok(tree)
    }

    fn location(&self, id: i64) -> Vec<Bucket> {
        let above = std::iter::successors(self.parents.get(&id), |(parent, _)| self.parents.get(parent));
        above.take(self.parents.len()).map(|(_, bucket)| bucket.clone()).collect()
    }
}

fn parse_osd(osd: &Value, tree: &Tree) -> Parsed<(u32, MapOsd)> {
    let id: u32 = get(osd, "/osd")?;
    let parsed = MapOsd {
        uuid: get(osd, "/uuid")?,
        up: get::<u8>(osd, "/up")? == 1,
        is_in: get::<u8>(osd, "/in")? == 1,
        noout: list(osd, "/state")?.iter().any(|it| it == "noout"),
        ip: first_ip(&osd["public_addrs"]),
        up_from: get(osd, "/up_from")?,
        down_at: get(osd, "/down_at")?,
        crush_weight: tree.weights.get(&id.into()).copied().unwrap_or(0.0),
        location: tree.location(id.into()),
    };
    Ok((id, parsed))
}

fn parse_pool(pool: &Value, rules: &BTreeMap<i64, String>) -> Parsed<(String, Pool)> {
    let parsed = Pool {
        is_replicated: get::<u8>(pool, "/type")? == 1,
        size: get(pool, "/size")?,
        min_size: get(pool, "/min_size")?,
        rule: rules.get(&get(pool, "/crush_rule")?).cloned().unwrap_or_default(),
        applications: get::<Object>(pool, "/application_metadata")?.into_keys().collect(),
        is_full: get::<String>(pool, "/flags_names")?.split(',').any(|it| it == "full" || it == "full_quota"),
        has_filesystem: pool["application_metadata"]["cephfs"].as_object().is_some_and(|it| !it.is_empty()),
    };
    Ok((get(pool, "/pool_name")?, parsed))
}

fn parse_filesystem(it: &Value) -> Parsed<(String, Filesystem)> {
    let ranks = list(it, "/mdsmap/in")?.len();
    let active = get::<Object>(it, "/mdsmap/info")?.values().filter(|it| it["state"] == "up:active").count();
    let single_mds = ranks <= 1
        && get::<u32>(it, "/mdsmap/max_mds")? <= 1
        && get::<u64>(it, "/mdsmap/flags")? & ALLOW_STANDBY_REPLAY == 0;
    let parsed = Filesystem { id: get(it, "/id")?, active: ranks > 0 && active == ranks, single_mds };
    Ok((get(it, "/mdsmap/fs_name")?, parsed))
}

fn parse_mds_daemons(fsmap: &Value) -> Parsed<BTreeMap<String, Registered>> {
    let with_ranks: Vec<Object> = each(fsmap, "/filesystems", |it| get(it, "/mdsmap/info"))?;
    let all = with_ranks.iter().flat_map(Object::values).chain(list(fsmap, "/standbys")?);
    all.filter(|it| it.get("laggy_since").is_none())
        .map(|it| {
            let active = !get::<String>(it, "/state")?.starts_with("up:standby");
            Ok((
                format!("mds.{}", get::<String>(it, "/name")?),
                Registered { ip: first_ip(&it["addrs"]), active },
            ))
        })
        .collect()
}

/// Returns an empty string for a daemon that has never had an address.
fn first_ip(addrs: &Value) -> String {
    let address = addrs["addrvec"][0]["addr"].as_str().and_then(|it| it.parse::<SocketAddr>().ok());
    address.map(|it| it.ip().to_string()).unwrap_or_default()
}

fn get<T: DeserializeOwned>(value: &Value, pointer: &str) -> Parsed<T> {
    value.pointer(pointer).and_then(|it| T::deserialize(it).ok()).ok_or_else(|| invalid(pointer))
}

fn list<'a>(value: &'a Value, pointer: &str) -> Parsed<&'a Vec<Value>> {
    value.pointer(pointer).and_then(Value::as_array).ok_or_else(|| invalid(pointer))
}

fn each<T, C: FromIterator<T>>(
    value: &Value,
    pointer: &str,
    parse: impl Fn(&Value) -> Parsed<T>,
) -> Parsed<C> {
    list(value, pointer)?.iter().map(parse).collect()
}

fn invalid(pointer: &str) -> String {
    format!("the monitor's output has no valid field '{pointer}'")
}
