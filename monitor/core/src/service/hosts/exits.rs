//! Proves that a manager or MDS has exited, so that it is replaced without waiting for the beacon grace.
//!
//! ```text
//!  each member of the quorum                                                   leader
//!  holds a connection; it ends, and a new one is refused --- Gone ---> from every member: dead
//! ```
//! A single refusal proves nothing, because firewalls refuse connections too. Neither does one by an address that has not
//! just accepted any, or while the daemon has a session. Failures that are not proven here are left to the beacon grace.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::fsmap::Gid;
use mon_types::id::{GlobalId, Rank};
use mon_types::message::{DaemonProbe, DaemonProbeOp};

use super::record::probed_daemons;
use crate::bug::{self, Bug};
use crate::effect::{Effect, Level};
use crate::event::ProbeResult;
use crate::host_probe::DaemonWatch;
use crate::service::{LocalContext, fs, mgr};

/// For how long after the end of its connection a daemon's refusals count.
const REACHED_TTL: Duration = Duration::from_secs(45);
/// The connections of all members must be refused within this time.
const REFUSAL_TTL: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Exits {
    watched: Arc<DaemonWatch>,
    /// The daemons that have accepted a connection of this monitor.
    reached: BTreeMap<GlobalId, Contact>,
    /// On the leader: the time at which each member's connection was refused.
    refusals: BTreeMap<GlobalId, BTreeMap<Rank, Duration>>,
}

#[derive(Debug, Default)]
struct Contact {
    ended_at: Option<Duration>,
    is_refused: bool,
}

/// Updates the daemons to hold a connection to. That needs no quorum.
pub(super) fn update(here: &mut LocalContext<'_>) {
    let (wanted, exits) = (probed_daemons(&here.view), &mut here.live.hosts.exits);
    if wanted != *exits.watched {
        exits.reached.retain(|gid, _| wanted.get(gid) == exits.watched.get(gid));
        exits.refusals.retain(|gid, _| wanted.get(gid) == exits.watched.get(gid));
        exits.watched = wanted.into();
        here.out.push(Effect::WatchDaemons(exits.watched.clone()));
    }
}

/// Repeats this member's reports for a new leader.
pub(super) fn quorum_formed(here: &mut LocalContext<'_>) {
    here.live.hosts.exits.refusals.clear();
    update(here);
    here.live.hosts.exits.watched.clone().keys().for_each(|gid| report_refusal(here, *gid));
}

pub(crate) fn daemon_probed(
    here: &mut LocalContext<'_>,
    gid: GlobalId,
    addrs: &AddrVec,
    result: ProbeResult,
) {
    let exits = &mut here.live.hosts.exits;
    if exits.watched.get(&gid) != Some(addrs) {
        return;
    }
    if result == ProbeResult::Alive || bug::is_on(Bug::FirewallProvesDeath) {
        exits.reached.insert(gid, Contact::default());
    }
    if let Some(contact) = exits.reached.get_mut(&gid).filter(|_| result != ProbeResult::Alive) {
        contact.ended_at.get_or_insert(here.view.now.mono);
        contact.is_refused = result == ProbeResult::Gone || bug::is_on(Bug::TimeoutProvesDeath);
        report_refusal(here, gid);
    }
}

/// Tells the leader if a daemon refuses this member's connections, and has no session with it.
pub(crate) fn report_refusal(here: &mut LocalContext<'_>, gid: GlobalId) {
    let (exits, now) = (&here.live.hosts.exits, here.view.now.mono);
    let is_refused = |it: &Contact| it.is_refused && it.ended_at.is_some_and(|at| now < at + REACHED_TTL);
    let addrs = exits.watched.get(&gid).filter(|_| exits.reached.get(&gid).is_some_and(is_refused));
    let (Some(addrs), Some(quorum)) = (addrs, here.view.quorum) else { return };
    if here.sessions.iter().all(|(_, it)| it.requester.global_id != gid) {
        let gone = DaemonProbe { epoch: quorum.epoch, op: DaemonProbeOp::Gone, gid, addrs: addrs.clone() };
        match quorum.is_leader {
            true => record(here, Some(quorum.leader), &gone),
            false => here.send_to_leader(gone),
        }
    }
}

pub(super) fn record(here: &mut LocalContext<'_>, from: Option<Rank>, probe: &DaemonProbe) {
    let is_current = here.view.quorum.is_some_and(|quorum| quorum.is_leader && quorum.epoch == probe.epoch);
    let exits = &mut here.live.hosts.exits;
    let counts = probe.op == DaemonProbeOp::Gone && exits.watched.get(&probe.gid) == Some(&probe.addrs);
    if let Some(from) = from.filter(|_| is_current && counts) {
        exits.refusals.entry(probe.gid).or_default().insert(from, here.view.now.mono);
        count_refusals(here);
    }
}

/// Declares the daemons dead that refuse all members. It is also called when the quorum has shrunk.
pub(crate) fn count_refusals(here: &mut LocalContext<'_>) {
    let (Some(quorum), now) = (here.view.quorum, here.view.now.mono) else { return };
    let is_unanimous = |_: &GlobalId, refusals: &mut BTreeMap<Rank, Duration>| {
        bug::is_on(Bug::OneRefusalProvesDeath)
            || quorum.members.iter().all(|rank| refusals.get(rank).is_some_and(|at| now < *at + REFUSAL_TTL))
    };
    for (gid, _) in here.live.hosts.exits.refusals.extract_if(.., is_unanimous).collect::<Vec<_>>() {
        let text = format!(
            "daemon with gid {} is dead: no monitor in the quorum can reach it at its address",
            gid.0
        );
        here.out.log(Level::Info, text);
        mgr::proven_dead(here, gid.0);
        fs::proven_dead(here, Gid(gid.0));
    }
}
