//! Global ID allocation. Handshakes get IDs without waiting for the quorum.
//!
//! The service reserves blocks of IDs through Paxos. With n monitors, rank r allocates the IDs of a block for which
//! `id % n == r`. Rank and n change with the monmap, so a monitor does not use IDs reserved before such a change:
//! another monitor may have allocated them. It does not use IDs reserved before it started either. After a power
//! failure its store may lack the newest blocks, so it allocates IDs only after a confirmed read.

mod share;

use std::collections::VecDeque;

use mon_types::id::GlobalId;
use mon_types::key_server::AuthChange;
use mon_types::message::MMonGlobalID;

use self::share::GlobalIds;
use crate::effect::Effect;
use crate::event::RequestId;
use crate::service::{Live, LocalContext, Round};

/// The IDs that this monitor may allocate, and the handshakes that wait for one.
#[derive(Debug, Default)]
pub(super) struct Ids {
    share: GlobalIds,
    waiting: VecDeque<RequestId>,
    /// On the leader: a member needs IDs above this value.
    needed_above: Option<u64>,
}

/// Maximum number of handshakes waiting for a global ID.
const WAITING_MAX: usize = 4096;

/// Returns the highest ID that may have been allocated before a fence with this monmap epoch, which counts seconds.
pub(crate) fn global_ids_before(fence_epoch: u64) -> u64 {
    fence_epoch.saturating_mul(1_000_000)
}

/// Serves waiting handshakes after a block was committed or the rank changed.
pub(super) fn serve_waiting(here: &mut LocalContext<'_>) {
    let (map, max) = (here.monmap(), here.view.maps.auth.max_global_id);
    let rank = map.rank_of(&here.identity.name);
    let ids = &mut here.live.auth.ids;
    ids.share.update(max, rank, map.size());
    // Only a fence trims monmaps. That of an earlier version has skipped no IDs.
    let first = here.view.maps.monmap.versions.first.0;
    if first > 1 && global_ids_before(first) <= max {
        ids.share.skip_to(global_ids_before(first));
    }
    while let Some(request) = ids.waiting.pop_front() {
        match ids.share.take() {
            Some(id) => here.out.push(Effect::GlobalId { request, id: Some(id) }),
            None => {
                ids.waiting.push_front(request);
                break;
            }
        }
    }
}

pub(crate) fn request_global_id(here: &mut LocalContext<'_>, request: RequestId) {
    let within = here.quorum.is_some() || here.quorum_age < here.settings.quorum_timeout;
    let ids = &mut here.live.auth.ids;
    let id = if within { ids.share.take() } else { None };
    // Without a quorum, wait as long as a command would: clients treat a failure as access denied.
    if id.is_some() || !within || ids.waiting.len() >= WAITING_MAX {
        here.out.push(Effect::GlobalId { request, id });
    } else {
        ids.waiting.push_back(request);
    }
    request_block_if_low(here);
}

/// Fails handshakes that have waited too long for a quorum.
pub(super) fn tick(here: &mut LocalContext<'_>) {
    if here.quorum.is_some() {
        request_block_if_low(here);
    } else if here.quorum_age > here.settings.quorum_timeout {
        for request in here.live.auth.ids.waiting.drain(..) {
            here.out.push(Effect::GlobalId { request, id: None });
        }
    }
}

/// Requests a new block before the current one is used up.
pub(super) fn request_block_if_low(here: &mut LocalContext<'_>) {
    if !here.live.auth.ids.share.is_running_low(here.settings.global_id_block) {
        return;
    }
    if here.is_leader() {
        here.live.auth.ids.needed_above = Some(here.view.maps.auth.max_global_id);
        here.request_upkeep();
    } else {
        request_block_from_leader(here);
    }
}

pub(super) fn request_block_from_leader(here: &mut LocalContext<'_>) {
    let old_max_id = GlobalId(here.view.maps.auth.max_global_id);
    here.send_to_leader(MMonGlobalID { old_max_id, ..Default::default() });
}

/// Handles a peon's request for more IDs.
pub(super) fn handle_block_request(here: &mut LocalContext<'_>, asked: &MMonGlobalID) {
    if here.is_leader() {
        let short = &mut here.live.auth.ids.needed_above;
        *short = Some(asked.old_max_id.0.max(short.unwrap_or(0)));
        here.request_upkeep();
    }
}

/// Reserves another block if there is none above the requested id.
pub(super) fn reserve(round: &mut Round<'_>) {
    let Some(known) = round.live.auth.ids.needed_above.take() else { return };
    let committed = &round.view.maps.auth;
    let pending = round.next.auth.list.iter().any(|change| matches!(change, AuthChange::MaxGlobalId(_)));
    if !pending && committed.versions.last.0 > 0 && known >= committed.max_global_id {
        let max = committed.max_global_id + round.settings.global_id_block;
        round.next.auth.list.push(AuthChange::MaxGlobalId(max));
    }
}

/// Forgets this monitor's share of the IDs, as if the process had just started.
pub(crate) fn forget_global_ids(live: &mut Live) {
    live.auth.ids.share = GlobalIds::default();
}

/// Whether a read must be confirmed before IDs are allocated.
pub(crate) fn needs_read(live: &Live) -> bool {
    !live.auth.ids.share.is_confirmed()
}

/// Handles a confirmed read: the store now has every block that was reserved before this process started.
pub(crate) fn read_confirmed(here: &mut LocalContext<'_>) {
    here.live.auth.ids.share.confirm(here.view.maps.auth.max_global_id);
}
