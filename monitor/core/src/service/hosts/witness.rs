//! The OSDs' evidence for a wide verdict: one that fails several hosts, or leaves a PG below `min_size`.
//!
//! If only the monitors have lost those hosts, such a verdict would cause an outage. A PG renews its read lease only
//! while all its OSDs reach each other, so the leader asks surviving OSDs whether the leases have expired.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_osdmap::OsdId;
use mon_osdmap::placement::{Loss, PgMember};

use crate::bug::{self, Bug};
use crate::effect::Effect;
use crate::host_probe::{FirstReply, LeaseProbe, LeaseReplies};
use crate::job::{Computed, Job};
use crate::service::request::Errno;
use crate::service::{LocalContext, View, osd};

const PROBES_MAX: usize = 32;
/// The pause before OSDs that gave no answer are asked again.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// What an OSD's replies show. Of several, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LeaseState {
    Unknown,
    Expired,
    Renewed,
}

impl LeaseState {
    /// Without a lease, a primary queues the request that needs one, and a replica answers it with `EAGAIN`.
    fn of(replies: &LeaseReplies) -> Self {
        let has_lease =
            |reply: &FirstReply| matches!(reply, FirstReply::Leased(code) if *code != Errno::EAGAIN.code());
        match replies.iter().any(has_lease) && !bug::is_on(Bug::ValidLeaseIgnored) {
            true => Self::Renewed,
            false if replies.is_empty() => Self::Unknown,
            false => Self::Expired,
        }
    }
}

/// The leader's findings about the OSDs of the suspect hosts.
#[derive(Debug, Default)]
pub(super) struct Witnesses {
    case: Option<Case>,
    /// Whether a job or a probe is running. No case begins meanwhile, so that it gets no result of an earlier one.
    is_busy: bool,
}

#[derive(Debug)]
pub(super) struct Case {
    /// The OSDs with their CRUSH hosts, and the number of all up OSDs.
    lost: BTreeMap<OsdId, i32>,
    up: u32,
    pub(super) loss: Option<Loss>,
    /// When to ask the OSDs. The verdict sets it once nothing else is missing.
    pub(super) probe_at: Option<Duration>,
    pub(super) leases: Option<LeaseState>,
    /// Whether the OSDs are not asked again.
    is_final: bool,
}

impl Witnesses {
    /// Returns the findings, if they are about these OSDs.
    pub(super) fn case(&mut self, view: &View<'_>, lost: &BTreeMap<OsdId, i32>) -> Option<&mut Case> {
        self.case.take_if(|case| (&case.lost, case.up) != (lost, view.maps.osd.counts().1));
        self.case.as_mut()
    }

    pub(super) fn forget(&mut self) {
        self.case = None;
    }
}

/// Maps all PGs as soon as a host misses a probe, so that the result is there at the timeout. Later asks the OSDs.
pub(super) fn advance(here: &mut LocalContext<'_>, lost: BTreeMap<OsdId, i32>) {
    let (view, witnesses) = (here.view, &mut here.live.hosts.witnesses);
    if witnesses.is_busy || lost.is_empty() {
        return;
    }
    let map = &view.maps.osd.map;
    let effect = match witnesses.case(&view, &lost) {
        None => {
            let (map, (_, up)) = (map.clone(), view.maps.osd.counts());
            witnesses.case = Some(Case {
                lost: lost.clone(),
                up,
                loss: None,
                probe_at: None,
                leases: None,
                is_final: false,
            });
            Effect::Compute(Job::new(move || Computed::HostLoss(map.placement().loss(&lost))))
        }
        Some(Case { loss: Some(loss), probe_at: Some(at), is_final: false, .. }) if view.now.mono >= *at => {
            *at = view.now.mono + RETRY_INTERVAL;
            let placement = map.placement();
            let probe = |member: &PgMember| {
                let mapping = placement.place(member.pg)?;
                let acting = mapping.acting.into_iter().map(OsdId);
                let others =
                    acting.filter(|id| *id != member.osd && map.is_up(*id) && !lost.contains_key(id));
                Some(LeaseProbe {
                    others: others.filter_map(|id| map.addrs(id)?.client.msgr2_socket()).collect(),
                    member: *member,
                    addrs: map.addrs(member.osd)?.client.clone(),
                    epoch: map.epoch,
                    // The lease of a replica lapses for a moment before each renewal.
                    pairs: if mapping.acting_primary == Some(member.osd.0) { 1 } else { 2 },
                })
            };
            Effect::ProbeLeases(loss.witnesses.iter().filter_map(probe).take(PROBES_MAX).collect())
        }
        Some(_) => return,
    };
    witnesses.is_busy = true;
    here.out.push(effect);
}

/// Handles the result of the job.
pub(crate) fn loss_computed(here: &mut LocalContext<'_>, loss: Loss) {
    record(here, |case| case.loss = Some(loss));
}

/// Handles the OSDs' answer. A valid lease may be the last one, if the OSDs have lost the hosts a moment after the
/// monitors. So they are asked once more when it has ended.
pub(crate) fn leases_probed(here: &mut LocalContext<'_>, replies: &[LeaseReplies]) {
    let (now, state) =
        (here.view.now.mono, replies.iter().map(LeaseState::of).fold(LeaseState::Unknown, Ord::max));
    let lease_end = now.saturating_add(osd::longest_lease(here.live, now));
    record(here, |case| {
        let was_renewed = case.leases == Some(LeaseState::Renewed);
        case.is_final = was_renewed || state == LeaseState::Expired;
        match state {
            LeaseState::Unknown if was_renewed => {}
            LeaseState::Unknown | LeaseState::Expired => case.leases = Some(state),
            LeaseState::Renewed => (case.leases, case.probe_at) = (Some(state), Some(lease_end)),
        }
    });
}

fn record(here: &mut LocalContext<'_>, change: impl FnOnce(&mut Case)) {
    here.live.hosts.witnesses.is_busy = false;
    if let Some(case) = &mut here.live.hosts.witnesses.case {
        change(case);
    }
    here.request_upkeep();
}
