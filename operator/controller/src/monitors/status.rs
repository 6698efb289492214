//! Parses the monitors' JSON responses into the planner's types.

use mon_api::{MemberView, StatusView};
use moncluster_api::{CephRelease, MemberName};
use moncluster_plan::{Answer, MapMember, MonState, Voter};
use serde::Deserialize;
use serde_json::Value;

/// Parses a status response.
///
/// # Errors
/// It is invalid, or from another monitor: the pod IP may have been reassigned.
pub fn parse_status(expected: &MemberName, body: &Value) -> anyhow::Result<Answer> {
    let view = StatusView::deserialize(body)?;
    anyhow::ensure!(view.name == expected.as_str(), "mon.{} has answered", view.name);
    let member = |member: MemberView| {
        let MemberView { name, rank, in_quorum, behind, .. } = member;
        name.parse().map(|name| MapMember { name, rank, in_quorum, behind })
    };
    Ok(Answer {
        fsid: view.fsid,
        state: MonState::deserialize(&body["state"])?,
        ready: view.ready,
        leader: view.quorum.leader.map(|name| name.parse()).transpose()?,
        quorum: view.quorum.names.iter().map(|name| name.parse()).collect::<Result<_, _>>()?,
        election_epoch: view.quorum.election_epoch,
        monmap_epoch: view.quorum.monmap_epoch,
        members: view.quorum.members.into_iter().map(member).collect::<Result<_, _>>()?,
        first_committed: view.paxos.first_committed,
        last_committed: view.paxos.last_committed,
        sync_bytes: view.sync.map(|sync| sync.bytes),
        health_checks: view.health.checks,
        version: view.version,
        store_bytes: view.disk.bytes_store,
        disk_bytes_total: view.disk.bytes_total,
        disk_bytes_available: view.disk.bytes_available,
        // Earlier monitors lack it.
        backup_digest: body.get("backup_digest").map(|_| view.backup_digest),
    })
}

/// Parses the epoch, fsid and voters from `GET /v1/monmap`, which has the format of Ceph's `mon dump`.
pub fn parse_monmap(body: &Value) -> Option<(u32, String, Vec<Voter>)> {
    let epoch = u32::try_from(body.get("epoch")?.as_u64()?).ok()?;
    let fsid = body.get("fsid")?.as_str()?.to_owned();
    Some((epoch, fsid, parse_members(body.get("mons")?)?))
}

/// Parses the cluster's release from `GET /v1/monmap`.
pub fn parse_monmap_release(body: &Value) -> Option<CephRelease> {
    CephRelease::from_number(body.get("min_mon_release")?.as_u64()?.try_into().ok()?)
}

/// Parses a list of monitors, such as the response to `GET /v1/learners`.
pub fn parse_members(list: &Value) -> Option<Vec<Voter>> {
    list.as_array()?.iter().map(parse_member).collect()
}

fn parse_member(mon: &Value) -> Option<Voter> {
    let name = mon.get("name")?.as_str()?.parse().ok()?;
    let addrs = mon.pointer("/public_addrs/addrvec").and_then(Value::as_array);
    let is_v2 = |addr: &&Value| addr.get("type").and_then(Value::as_str) == Some("v2");
    let v2 = addrs.and_then(|addrs| addrs.iter().find(is_v2)).and_then(|addr| addr.get("addr"));
    let address = v2.or_else(|| mon.get("addr"))?.as_str()?;
    let msgr1 = addrs.is_some_and(|addrs| addrs.iter().any(|addr| addr["type"] == "v1"));
    Some(Voter { name, address: address.split('/').next().unwrap_or_default().to_owned(), msgr1 })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn maps_and_learners_as_the_monitor_prints_them() {
        let addrs = json!({"addrvec": [
            {"type": "v1", "addr": "10.0.0.1:6789", "nonce": 0},
            {"type": "v2", "addr": "10.0.0.1:3300", "nonce": 0},
        ]});
        let map = json!({"epoch": 3, "fsid": "f", "mons": [{"rank": 0, "name": "a", "public_addrs": addrs}]});
        let (epoch, fsid, voters) = parse_monmap(&map).unwrap();
        assert_eq!((epoch, fsid.as_str()), (3, "f"));
        assert_eq!((voters[0].address.as_str(), voters[0].msgr1), ("10.0.0.1:3300", true));
        assert!(parse_monmap(&json!({"epoch": 3})).is_none());
        assert_eq!(parse_members(&json!([])), Some(Vec::new()));
    }

    #[test]
    fn status_of_another_monitor_is_ignored() {
        let status = json!({
            "name": "b", "fsid": "f", "release": 20, "version": "1", "state": "peon", "ready": true,
            "quorum": {"names": ["a", "b"], "election_epoch": 2, "monmap_epoch": 1, "members": [
                {"name": "a", "rank": 0, "addrs": "v2:10.0.0.1:3300/0", "in_quorum": true},
            ]},
            "paxos": {"first_committed": 1, "last_committed": 9},
            "health": {"status": "HEALTH_OK", "checks": {}}, "sessions": 0, "wall_clock": 0,
            "disk": {"bytes_total": 2, "bytes_available": 1, "bytes_store": 1},
        });
        assert!(parse_status(&"a".parse().unwrap(), &status).is_err());
        let answer = parse_status(&"b".parse().unwrap(), &status).unwrap();
        assert_eq!((answer.state, answer.last_committed), (MonState::Peon, 9));
    }
}
