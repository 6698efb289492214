//! Subscriptions: MDS daemons and clients get the map of their file system, managers the whole FSMap.

use mon_types::caps::Access;
use mon_types::encode::Encode;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::fsmap::{FsId, FsMapUser, MdsMap};
use mon_types::id::Version;
use mon_types::message::opaque::Rest;
use mon_types::message::{MFSMap, MFSMapUser, Message};

use super::beacon::{empty_mds_map, mds_map_message};
use super::filter::visible;
use crate::effect::Halt;
use crate::service::View;
use crate::service::session::Session;
use crate::service::topic::{Topic, Update};

/// Defines a topic of this service. The topics differ only in what they send.
const fn topic(name: &'static str, update: Update) -> Topic {
    Topic {
        name,
        allows: |requester, _, _| requester.may("mds", Access::READ),
        versions: |maps| Some(maps.fs.versions).filter(|versions| versions.last.0 > 0),
        is_always_sent: false,
        only_if_changed: false,
        update,
    }
}

pub(super) const TOPICS: &[Topic] = &[
    topic("fsmap", |view, session, _, _| {
        let map = visible(view, &session.requester);
        let fsmap = Rest(map.to_bytes_for(Features(session.requester.features)));
        Ok(vec![MFSMap { epoch: map.epoch.0, fsmap }.into()])
    }),
    topic("fsmap.user", |view, session, _, _| {
        let map = visible(view, &session.requester);
        let fsmap = Rest(FsMapUser::from(&*map).to_bytes());
        Ok(vec![MFSMapUser { epoch: map.epoch.0, fsmap }.into()])
    }),
    // The map of the default file system, or of the subscribing MDS.
    topic("mdsmap", mdsmap),
    // The map of the file system with this FSCID.
    topic("mdsmap.", mdsmap),
];

/// Returns a file system's map if it is newer than the subscriber's. Sends nothing for a missing or hidden file
/// system.
fn mdsmap(view: &View<'_>, session: &Session, name: &str, next: Version) -> Result<Vec<Message>, Halt> {
    let requester = &session.requester;
    let reader = Features(requester.features);
    let sent = |map: &MdsMap| match next.0 > u64::from(map.epoch.0) {
        true => Vec::new(),
        false => vec![mds_map_message(view, map, reader)],
    };
    if requester.entity.kind == EntityType::Mds {
        return Ok(sent(&map_for_mds(view, session)));
    }
    let map = visible(view, requester);
    let id = match name.strip_prefix("mdsmap.") {
        Some(id) => id.parse().map_or(FsId::NONE, FsId),
        None => map.default_fs,
    };
    Ok(map.filesystems.get(&id).map(|fs| sent(&fs.mds_map)).unwrap_or_default())
}

/// Returns the map for an MDS: its file system's map, a map with only itself if it is a standby, or an empty map if
/// it is unknown.
fn map_for_mds(view: &View<'_>, session: &Session) -> MdsMap {
    let map = &view.maps.fs.map;
    let Some(info) = map.daemons().find(|info| info.addrs == session.requester.addrs) else {
        return MdsMap { epoch: map.epoch, ..empty_mds_map(view) };
    };
    if let Some(fs) = map.roles.get(&info.gid).and_then(|id| map.filesystems.get(id)) {
        return fs.mds_map.clone();
    }
    let epoch = map.standby_epochs.get(&info.gid).copied().unwrap_or(map.epoch);
    MdsMap { epoch, daemons: [(info.gid, info.clone())].into(), ..empty_mds_map(view) }
}
