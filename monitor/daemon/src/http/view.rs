//! Converts the core's status into the types of the HTTP API.

use std::time::SystemTime;

use mon_api::{DiskView, HealthView, MemberView, PaxosView, QuorumView, StatusView, SyncView};
use mon_core::consensus::Role;
use mon_core::status::{Member, Status};

pub(crate) fn status_view(status: &Status) -> StatusView {
    let Status { name, fsid, release, state, ready, rank, leader, quorum, .. } = status;
    let Status { election_epoch, monmap_epoch, members, paxos, sync, health, sessions, disk, .. } = status;
    StatusView {
        name: name.clone(),
        fsid: fsid.to_string(),
        release: *release,
        version: env!("CARGO_PKG_VERSION").into(),
        state: state.as_str().into(),
        ready: *ready,
        rank: rank.map(|rank| rank.0),
        quorum: QuorumView {
            leader: leader.clone(),
            names: quorum.clone(),
            election_epoch: election_epoch.0,
            monmap_epoch: monmap_epoch.0,
            members: members.iter().map(member_view).collect(),
        },
        paxos: PaxosView { first_committed: paxos.first_committed.0, last_committed: paxos.last_committed.0 },
        sync: sync.as_ref().map(|sync| SyncView {
            full: sync.full,
            keys: sync.keys,
            bytes: sync.bytes,
            provider: sync.provider.clone(),
        }),
        health: HealthView {
            status: health.status.clone(),
            checks: health.checks.clone(),
            muted: health.muted.clone(),
        },
        sessions: *sessions,
        disk: DiskView {
            bytes_total: disk.bytes_total,
            bytes_available: disk.bytes_available,
            bytes_store: disk.bytes_store,
        },
        backup_digest: status.backup_digest.value,
        wall_clock: SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs(),
    }
}

fn member_view(member: &Member) -> MemberView {
    let Member { name, rank, addrs, in_quorum, behind } = member;
    MemberView {
        name: name.clone(),
        rank: rank.map(|rank| rank.0),
        addrs: addrs.clone(),
        in_quorum: *in_quorum,
        behind: *behind,
    }
}

/// Returns why the monitor is not ready, or `None` if it is.
pub fn why_not_ready(status: &Status) -> Option<String> {
    match status.state {
        _ if status.ready => None,
        _ if status.is_disk_hung => Some("the disk is hung, not in quorum".into()),
        Role::Leader | Role::Peon => Some(format!("{}, not serving yet", status.state.as_str())),
        Role::Probing | Role::Synchronizing | Role::Electing | Role::Learner => {
            Some(format!("{}, not in quorum", status.state.as_str()))
        }
    }
}
