//! The commands that Rook sends to monitors for a cluster, a block pool and a file system, and the fields that it reads.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::cluster::Cluster;

/// Returns each command with the JSON pointers of its reply and the type that Rook decodes: `s`tring, `n`umber,
/// `b`oolean, `a`rray or `o`bject.
fn calls() -> Vec<(Value, &'static str)> {
    let plain = |prefix: &str| json!({"prefix": prefix});
    let pool = |prefix: &str, more: Value| {
        let mut command = json!({"prefix": prefix, "pool": "block"});
        more.as_object().into_iter().flatten().for_each(|(name, value)| command[name] = value.clone());
        command
    };
    let entity = |prefix: &str| json!({"prefix": prefix, "entity": "client.csi"});
    let with_caps = |prefix: &str, osd: &str| json!({"prefix": prefix, "entity": "client.csi", "caps": ["mon", "profile rbd", "osd", osd]});
    let option = |prefix: &str, argument: &str| json!({"prefix": prefix, "who": "mon", argument: "mon_data_avail_warn"});
    let fs_set =
        |name: &str, value: &str| json!({"prefix": "fs set", "fs_name": "fs", "var": name, "val": value});
    vec![
        (
            plain("quorum_status"),
            "n/quorum/0 s/monmap/mons/0/name n/monmap/mons/0/rank s/monmap/mons/0/addr s/monmap/mons/0/public_addr \
             s/monmap/mons/0/public_addrs/addrvec/1/type s/monmap/mons/0/public_addrs/addrvec/1/addr \
             n/monmap/mons/0/public_addrs/addrvec/1/nonce",
        ),
        (
            plain("mon dump"),
            "b/stretch_mode n/election_strategy s/fsid s/tiebreaker_mon n/quorum/0 s/mons/0/name n/mons/0/rank",
        ),
        (
            plain("status"),
            "s/health/status o/health/checks s/fsid n/election_epoch n/quorum/0 s/quorum_names/0 n/monmap/epoch \
             n/monmap/num_mons n/osdmap/epoch n/osdmap/num_osds n/osdmap/num_up_osds n/osdmap/num_in_osds \
             n/osdmap/num_remapped_pgs a/pgmap/pgs_by_state n/pgmap/num_pgs n/pgmap/bytes_total n/pgmap/bytes_used \
             n/pgmap/bytes_avail b/mgrmap/available n/fsmap/epoch a/fsmap/by_rank",
        ),
        (plain("version"), "s/version"),
        (json!({"prefix": "config assimilate-conf", "-i": "[global]\nmon allow pool delete = true\n"}), ""),
        (json!({"prefix": "config set", "who": "mon", "name": "mon_data_avail_warn", "value": "10"}), ""),
        (
            json!({"prefix": "config get", "who": "mon"}),
            "s/mon_data_avail_warn/value s/mon_data_avail_warn/section",
        ),
        (option("config get", "key"), ""),
        (option("config rm", "name"), ""),
        (json!({"prefix": "config-key set", "key": "rook/version", "val": "v1"}), ""),
        (json!({"prefix": "mon set", "name": "auth_allowed_ciphers", "value": "aes,aes256k"}), ""),
        (json!({"prefix": "mon set", "name": "auth_preferred_cipher", "value": "aes256k"}), ""),
        (json!({"prefix": "mon set", "name": "auth_service_cipher", "value": "aes256k"}), ""),
        (json!({"prefix": "health mute", "code": "AUTH_INSECURE_KEYS_ALLOWED", "sticky": true}), ""),
        (json!({"prefix": "health unmute", "code": "AUTH_INSECURE_KEYS_ALLOWED"}), ""),
        (with_caps("auth get-or-create-key", "profile rbd"), "s/key"),
        (with_caps("auth caps", "profile rbd pool=block"), ""),
        (entity("auth get"), "s/0/caps/osd"),
        (entity("auth get-key"), "s/key"),
        (entity("auth rotate"), "s/0/key"),
        (plain("auth ls"), "s/auth_dump/0/entity"),
        (
            plain("auth dump-keys"),
            "s/data/secrets/0/entity/type_str s/data/secrets/0/entity/id s/data/secrets/0/auth/key/type_str",
        ),
        (entity("auth del"), ""),
        (plain("mgr stat"), "n/epoch b/available s/active_name n/num_standby"),
        (plain("mgr dump"), "n/epoch n/active_gid s/active_name s/active_addr b/available a/standbys"),
        (
            json!({"prefix": "osd require-osd-release", "release": "tentacle", "yes_i_really_mean_it": true}),
            "",
        ),
        (json!({"prefix": "osd set-nearfull-ratio", "ratio": 0.8}), ""),
        (
            plain("osd dump"),
            "a/osds s/flags o/crush_node_flags n/full_ratio n/backfillfull_ratio n/nearfull_ratio",
        ),
        (plain("osd tree"), "n/nodes/0/id s/nodes/0/name s/nodes/0/type a/stray"),
        (plain("osd ls"), "a"),
        (plain("osd metadata"), "a"),
        (plain("osd crush class ls"), "a"),
        (
            json!({"prefix": "osd crush rule create-replicated", "name": "block", "root": "default", "type": "host"}),
            "",
        ),
        (json!({"prefix": "osd crush rule dump", "name": "block"}), "n/rule_id s/rule_name s/steps/0/op"),
        (plain("osd crush dump"), "a/devices s/types/0/name s/buckets/0/name s/rules/0/rule_name"),
        (
            json!({"prefix": "osd erasure-code-profile get", "name": "default"}),
            "s/k s/m s/plugin s/technique",
        ),
        (
            pool(
                "osd pool create",
                json!({"pg_num": 0, "pool_type": "replicated", "rule": "block", "size": 3}),
            ),
            "",
        ),
        (pool("osd pool application enable", json!({"app": "rbd", "yes_i_really_mean_it": true})), ""),
        (pool("osd pool application get", json!({})), "o/rbd"),
        (pool("osd pool set", json!({"var": "compression_mode", "val": "none"})), ""),
        (pool("osd pool set-quota", json!({"field": "max_bytes", "val": "1000000"})), ""),
        (pool("osd pool get", json!({"var": "all"})), "s/pool n/pool_id n/size s/crush_rule"),
        (plain("osd lspools"), "n/0/poolnum s/0/poolname"),
        (plain("df"), "a/pools"),
        (json!({"prefix": "osd pool create", "pool": "fs-metadata"}), ""),
        (json!({"prefix": "osd pool create", "pool": "fs-data"}), ""),
        (json!({"prefix": "fs new", "fs_name": "fs", "metadata": "fs-metadata", "data": "fs-data"}), ""),
        (fs_set("max_mds", "2"), ""),
        (fs_set("allow_standby_replay", "true"), ""),
        (fs_set("standby_count_wanted", "0"), ""),
        (
            plain("fs ls"),
            "s/0/name s/0/metadata_pool n/0/metadata_pool_id n/0/data_pool_ids/0 s/0/data_pools/0",
        ),
        (
            json!({"prefix": "fs get", "fs_name": "fs"}),
            "n/id s/mdsmap/fs_name n/mdsmap/max_mds a/mdsmap/in o/mdsmap/up o/mdsmap/info n/mdsmap/metadata_pool",
        ),
        (plain("fs dump"), "a/standbys a/filesystems"),
        (json!({"prefix": "fs fail", "fs_name": "fs"}), ""),
        (json!({"prefix": "fs rm", "fs_name": "fs", "yes_i_really_mean_it": true}), ""),
        (pool("osd pool delete", json!({"pool2": "block", "yes_i_really_really_mean_it": true})), ""),
        (json!({"prefix": "osd crush rule rm", "name": "block"}), ""),
    ]
}

pub(super) fn check(cluster: &Cluster) -> Result<()> {
    let (mut commands, fields): (Vec<Value>, Vec<&str>) = calls().into_iter().unzip();
    commands.iter_mut().for_each(|command| command["format"] = "json".into());
    for ((command, fields), (code, message, output)) in
        commands.iter().zip(fields).zip(cluster.rados(&commands)?)
    {
        ensure!(code == 0, "{command}: {code} {message}");
        for field in fields.split_whitespace() {
            let reply: Value =
                serde_json::from_str(&output).with_context(|| format!("{command}: {output}"))?;
            let (expected, pointer) = field.split_at(1);
            let found = match reply.pointer(pointer) {
                Some(Value::String(_)) => "s",
                Some(Value::Number(_)) => "n",
                Some(Value::Bool(_)) => "b",
                Some(Value::Array(_)) => "a",
                Some(Value::Object(_)) => "o",
                Some(Value::Null) | None => "missing",
            };
            ensure!(found == expected, "{command}: {pointer} is {found}, not {expected}: {output}");
        }
    }
    Ok(())
}
