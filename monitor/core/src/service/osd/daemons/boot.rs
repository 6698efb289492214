//! OSD boot: handles `MOSDBoot` and marks the OSD up.

use std::sync::Arc;

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_osdmap::features::osd_release;
use mon_osdmap::map::MapFlags;
use mon_osdmap::osd::{FixedWeight, LaggyProbability, Osd, OsdState, OsdXinfo};
use mon_types::caps::Access;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::MOSDBoot;
use mon_types::release::ReleaseNumber;

use crate::service::osd::epoch::pending::changed_sending_maps;
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Round, log};

pub(in crate::service::osd) fn handle_boot(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDBoot,
) -> Prepared {
    let block = &message.superblock;
    let id = block.whoami;
    let sender = requester.entity.kind == EntityType::Osd && requester.entity.id == id.to_string();
    if !sender || !requester.may("osd", Access::EXECUTE) || block.cluster != round.identity.fsid {
        return Prepared::Unchanged(Answer::Nothing);
    }
    let from = block.current_epoch.next();
    let only_maps = Prepared::Unchanged(Answer::OsdMaps(from));
    let Some(osd) = round.next_osdmap().osd(id) else { return Prepared::Unchanged(Answer::Nothing) };
    if round.next_osdmap().is_being_removed(id) {
        return Prepared::NextRound;
    }
    if let Some(reason) = rejection_reason(round, requester, message, &osd) {
        let text = format!("osd.{id} cannot boot: {reason}");
        log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
        return Prepared::Unchanged(Answer::Nothing);
    }
    let at = &osd.addrs;
    // A process binds new cluster addresses whenever it boots again, so only the public ones identify it.
    let is_same_process = at.client.legacy_equals(&requester.addrs);
    if is_same_process && u64::from(osd.info.up_from.0) > message.paxos.version.0 {
        // The message is from before the last boot.
        return only_maps;
    }
    let has_same_addrs = is_same_process && at.cluster.legacy_equals(&message.cluster);
    if osd.is_up() {
        if has_same_addrs {
            return only_maps;
        }
        if round.osdmap().is_up(id) {
            // Mark it down first and up in the next round, so that its peers see that this is a new process.
            round.next_osdmap().change_state(id, OsdState::default(), OsdState::UP);
            round.next.osd.needs_epoch = true;
        }
        return Prepared::NextRound;
    }
    if !can_mark_up(round, id, &osd) {
        return only_maps;
    }
    if round.next_osdmap().next.new_state.get(&id).is_some_and(|change| change.contains(OsdState::UP)) {
        // It was marked down in this round.
        return Prepared::NextRound;
    }
    mark_up(round, id, &osd, requester, message);
    let text = format!("osd.{id} {} boot", requester.addrs);
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    changed_sending_maps(round, from)
}

/// Returns the reason why an OSD may not join this cluster, if any.
fn rejection_reason(
    round: &Round<'_>,
    requester: &Requester,
    message: &MOSDBoot,
    osd: &Osd,
) -> Option<String> {
    // Only the first address counts (`OSDMonitor::preprocess_boot`): an IPv6 OSD may also announce 0.0.0.0.
    if requester
        .addrs
        .0
        .first()
        .and_then(|addr| addr.socket)
        .is_some_and(|socket| socket.ip().is_unspecified())
    {
        return Some(format!(
            "its address {} has no IP address: set public_network or public_addr",
            requester.addrs
        ));
    }
    let block = &message.superblock;
    let map = round.osdmap();
    if osd.exists() && osd.fsid != Default::default() && osd.fsid != block.osd {
        return Some(format!("its id belongs to OSD uuid {}, but its uuid is {}", osd.fsid, block.osd));
    }
    if message.metadata.get("osd_type").is_some_and(|kind| kind == "crimson") && !map.allow_crimson {
        return Some("it is a crimson-osd, and the OSD map lacks the flag allow_crimson".into());
    }
    if map.stretch.enabled && !Features(message.osd_features).contains(Features::STRETCH_MODE) {
        return Some("it does not support stretch mode: upgrade it".into());
    }
    let required = map.require_osd_release;
    let release = osd_release(Features(message.osd_features));
    if release < required {
        let (name, required) = (release.name(), required.name());
        return Some(format!("it runs {name}, but require_osd_release is {required}"));
    }
    if release.0 > required.0 + RELEASES_AHEAD_MAX {
        let (name, required) = (release.name(), required.name());
        let next = ReleaseNumber(release.0 - RELEASES_AHEAD_MAX).name();
        return Some(format!(
            "it runs {name}, but require_osd_release is {required}: run 'ceph osd require-osd-release {next}' first"
        ));
    }
    None
}

/// Whether an OSD may be marked up: no `noup` flag applies to it.
fn can_mark_up(round: &mut Round<'_>, id: OsdId, osd: &Osd) -> bool {
    !has_flag(round, id, osd, MapFlags::NOUP, OsdState::NOUP)
}

/// Whether a flag applies to an OSD: set on the cluster, on the OSD, on its device class or on an ancestor bucket.
pub(in crate::service::osd) fn has_flag(
    round: &mut Round<'_>,
    id: OsdId,
    osd: &Osd,
    all: MapFlags,
    own: OsdState,
) -> bool {
    round.next_osdmap().flags().contains(all)
        || osd.state.contains(own)
        || inherits_flag(&round.view, round.live, id, own)
}

/// Whether a flag is set on an OSD's device class or on an ancestor bucket.
pub(crate) fn inherits_flag(
    view: &crate::service::View<'_>,
    live: &crate::service::Live,
    id: OsdId,
    own: OsdState,
) -> bool {
    let map = &view.maps.osd.map;
    let (nodes, classes, crush) = (&map.crush_node_flags, &map.device_class_flags, &map.crush);
    let of_class = crush.item_classes.get(&id.0).and_then(|class| classes.get(class));
    let mut flags = live.config.crush.ancestors(id.0).filter_map(|item| nodes.get(&item)).chain(of_class);
    flags.any(|flags| flags.contains(own))
}

fn mark_up(round: &mut Round<'_>, id: OsdId, osd: &Osd, requester: &Requester, message: &MOSDBoot) {
    let block = &message.superblock;
    let now = round.now.wall;
    let marks_in = [
        (OsdState::AUTOOUT, round.option(opt::MON_OSD_AUTO_MARK_AUTO_OUT_IN)),
        (OsdState::NEW, round.option(opt::MON_OSD_AUTO_MARK_NEW_IN)),
    ];
    let marks_all_in = round.option(opt::MON_OSD_AUTO_MARK_IN);
    let laggy = (
        round.option(opt::MON_OSD_LAGGY_WEIGHT) as f32,
        round.option(opt::MON_OSD_LAGGY_MAX_INTERVAL) as u32,
    );
    let is_noin = has_flag(round, id, osd, MapFlags::NOIN, OsdState::NOIN);
    let map = round.next_osdmap();
    let epoch = map.base.epoch;
    map.next.new_up_client.insert(id, requester.addrs.clone());
    map.next.new_up_cluster.insert(id, message.cluster.clone());
    map.next.new_hb_back_up.insert(id, message.heartbeat_back.clone());
    map.next.new_hb_front_up.insert(id, message.heartbeat_front.clone());
    if osd.fsid != block.osd {
        map.next.new_uuid.insert(id, block.osd);
    }
    if block.newest_map == MapEpoch(0) && osd.info.up_from > osd.info.lost_at {
        // A new disk reuses an old ID: the previous data is lost.
        map.next.new_lost.insert(id, epoch);
    }
    let is_clean = block.mounted > osd.info.last_clean_begin
        || (block.mounted == osd.info.last_clean_begin && block.clean_thru > osd.info.last_clean_end);
    if is_clean {
        map.next.new_last_clean_interval.insert(id, (block.mounted, block.clean_thru));
    }
    let mut xinfo = osd.xinfo;
    update_laggy_stats(&mut xinfo, message.boot_epoch, now.sec, laggy);
    xinfo.features = Features(message.osd_features);
    let has = if osd.exists() { osd.state } else { OsdState::NEW };
    let is_wanted = marks_all_in || marks_in.iter().any(|(state, on)| *on && has.contains(*state));
    if is_wanted && !is_noin {
        let weight = if xinfo.old_weight == FixedWeight::ZERO { FixedWeight::ONE } else { xinfo.old_weight };
        map.next.new_weight.insert(id, weight);
        xinfo.old_weight = FixedWeight::ZERO;
    }
    map.next.new_xinfo.insert(id, xinfo);
    Arc::make_mut(&mut round.next.osd.metadata).insert(id, Some(message.metadata.clone()));
}

/// Updates the estimates of how often and for how long an OSD is marked down while running. They extend its grace
/// period.
fn update_laggy_stats(xinfo: &mut OsdXinfo, boot_epoch: MapEpoch, now: u32, (weight, max): (f32, u32)) {
    let (mut probability, mut interval) = (xinfo.laggy_probability.to_f32(), xinfo.laggy_interval as f32);
    probability *= 1.0 - weight;
    // A process that has not booted before was really down, not laggy.
    if boot_epoch == MapEpoch(0) {
        interval *= 1.0 - weight;
    } else {
        probability += weight;
        if xinfo.down_stamp.sec != 0 {
            let away = now.saturating_sub(xinfo.down_stamp.sec);
            let away = if max == 0 { away } else { away.min(max) };
            interval = interval * (1.0 - weight) + weight * away as f32;
        }
    }
    xinfo.laggy_probability = LaggyProbability::from_f32(probability);
    xinfo.laggy_interval = interval as u32;
}

/// The number of releases that an OSD may be ahead of `require_osd_release`.
const RELEASES_AHEAD_MAX: u8 = 2;
