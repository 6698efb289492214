//! Names the connected clients that a change would stop: by their features, their address, or the pools in their caps.

use std::collections::{BTreeMap, BTreeSet};

use mon_daemon::exit::Failed;
use mon_osdmap::OsdMap;
use mon_osdmap::blocklist::blocked_until;
use mon_types::addr::EntityAddr;
use mon_types::features::Features;
use serde_json::{Value, json};

use super::cluster::{Cluster, items};
use super::impact::{Impact, true_features};

/// Returns a line for each client. Reads the sessions only if the change can stop one.
pub(super) fn find(
    cluster: &Cluster,
    [before, after]: [&OsdMap; 2],
    impact: &Impact,
) -> Result<Vec<String>, Failed> {
    let names = before.pools.keys().filter(|id| before.pool_name(**id) != after.pool_name(**id));
    let lost_names: Vec<_> = names.map(|id| before.pool_name_or_empty(*id)).collect();
    let has_same_blocklist =
        (&before.blocklist, &before.range_blocklist) == (&after.blocklist, &after.range_blocklist);
    if lost_names.is_empty() && has_same_blocklist && impact.clients_locked_out.is_empty() {
        return Ok(Vec::new());
    }
    let caps = if lost_names.is_empty() { BTreeMap::new() } else { osd_caps(cluster)? };
    let describe = |session: &Value| {
        let (entity, addr) = (session["entity_name"].as_str()?, &session["addrs"]["addrvec"][0]);
        let text = format!("{}/{}", addr["addr"].as_str()?, addr["nonce"]);
        let addr: EntityAddr = text.parse().ok()?;
        let is_blocked = |map: &OsdMap| blocked_until(&map.blocklist, &map.range_blocklist, &addr).is_some();
        let features = true_features(Features(session["con_features"].as_u64()?));
        let group = impact
            .clients_locked_out
            .iter()
            .find(|it| it.features == features && session["con_type"] == *it.kind);
        let reason = match group {
            Some(group) => group.reason.clone(),
            None if is_blocked(after) && !is_blocked(before) => "it is blocklisted".into(),
            None => {
                let caps = caps.get(entity)?;
                format!("its caps name pool '{}'", lost_names.iter().find(|pool| names_pool(caps, pool))?)
            }
        };
        Some(format!("{entity} at {text}: {reason}"))
    };
    let (quorum, mut lines) = (cluster.query(json!({"prefix": "quorum_status"}))?, BTreeSet::new());
    for socket in items(&quorum["quorum_names"])
        .filter_map(|name| cluster.monmap.mons.get(name.as_str()?)?.addrs.msgr2_socket())
    {
        lines.extend(
            cluster
                .sessions(socket)?
                .iter()
                .filter(|it| it["con_type"] != "mon" && it["con_type"] != "osd")
                .filter_map(describe),
        );
    }
    Ok(lines.into_iter().collect())
}

fn osd_caps(cluster: &Cluster) -> Result<BTreeMap<String, String>, Failed> {
    let of = |it: &Value| Some((it["entity"].as_str()?.into(), it["caps"]["osd"].as_str()?.into()));
    Ok(items(&cluster.query(json!({"prefix": "auth ls"}))?["auth_dump"]).filter_map(of).collect())
}

fn names_pool(caps: &str, pool: &str) -> bool {
    shlex::split(&caps.replace(['=', ',', ';'], " "))
        .is_some_and(|words| words.windows(2).any(|pair| pair == ["pool", pool]))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_pool_is_found_in_each_spelling_of_a_cap() {
        for (caps, is_named) in [
            ("profile rbd pool=a, profile rbd pool=p", true),
            ("allow rw pool 'p' namespace n", true),
            ("allow rw pool=p2", false),
            ("allow rw namespace=p", false),
        ] {
            assert_eq!(super::names_pool(caps, "p"), is_named, "{caps}");
        }
    }
}
