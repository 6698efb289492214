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
use crate::service::{Here, Live, Round};

/// The IDs that this monitor may allocate, and the handshakes that wait for one.
#[derive(Debug, Default)]
pub(super) struct Ids {
    share: GlobalIds,
    wanted: VecDeque<RequestId>,
    /// On the leader: a member needs IDs above this value.
    short: Option<u64>,
}

/// Maximum number of handshakes waiting for a global ID.
const WANTED_MAX: usize = 4096;

/// Serves waiting handshakes after a block was committed or the rank changed.
pub(super) fn refreshed(here: &mut Here<'_>) {
    let (map, max) = (here.monmap(), here.view.maps.auth.max_global_id);
    let rank = map.rank_of(&here.identity.name);
    let ids = &mut here.live.auth.ids;
    ids.share.update(max, rank, map.size());
    while let Some(request) = ids.wanted.pop_front() {
        match ids.share.take() {
            Some(id) => here.out.push(Effect::GlobalId { request, id: Some(id) }),
            None => {
                ids.wanted.push_front(request);
                break;
            }
        }
    }
}

pub(crate) fn global_id_wanted(here: &mut Here<'_>, request: RequestId) {
    let within = here.quorum.is_some() || here.quorum_age < here.settings.quorum_timeout;
    let ids = &mut here.live.auth.ids;
    let id = if within { ids.share.take() } else { None };
    // Without a quorum, wait as long as a command would: clients treat a failure as access denied.
    if id.is_some() || !within || ids.wanted.len() >= WANTED_MAX {
        here.out.push(Effect::GlobalId { request, id });
    } else {
        ids.wanted.push_back(request);
    }
    want(here);
}

/// Fails handshakes that have waited too long for a quorum.
pub(super) fn tick(here: &mut Here<'_>) {
    if here.quorum.is_some() {
        want(here);
    } else if here.quorum_age > here.settings.quorum_timeout {
        for request in here.live.auth.ids.wanted.drain(..) {
            here.out.push(Effect::GlobalId { request, id: None });
        }
    }
}

/// Requests a new block before the current one is used up.
pub(super) fn want(here: &mut Here<'_>) {
    if !here.live.auth.ids.share.runs_short(here.settings.global_id_block) {
        return;
    }
    let known = here.view.maps.auth.max_global_id;
    if here.we_lead() {
        here.live.auth.ids.short = Some(known);
        here.want_upkeep();
    } else {
        here.tell_leader(MMonGlobalID { old_max_id: GlobalId(known), ..Default::default() });
    }
}

/// Handles a peon's request for more IDs.
pub(super) fn asked(here: &mut Here<'_>, asked: &MMonGlobalID) {
    if here.we_lead() {
        let short = &mut here.live.auth.ids.short;
        *short = Some(asked.old_max_id.0.max(short.unwrap_or(0)));
        here.want_upkeep();
    }
}

/// Reserves another block if there is none above the requested id.
pub(super) fn reserve(round: &mut Round<'_>) {
    let Some(known) = round.live.auth.ids.short.take() else { return };
    let committed = &round.view.maps.auth;
    let pending = round.next.auth.list.iter().any(|change| matches!(change, AuthChange::MaxGlobalId(_)));
    if !pending && committed.versions.last.0 > 0 && known >= committed.max_global_id {
        let max = committed.max_global_id + round.settings.global_id_block;
        round.next.auth.list.push(AuthChange::MaxGlobalId(max));
    }
}

/// Whether a read must be confirmed before IDs are allocated.
pub(crate) fn needs_read(live: &Live) -> bool {
    !live.auth.ids.share.is_sure()
}

/// Handles a confirmed read: the store now has every block that was reserved before this process started.
pub(crate) fn read_confirmed(here: &mut Here<'_>) {
    here.live.auth.ids.share.confirm(here.view.maps.auth.max_global_id);
}
