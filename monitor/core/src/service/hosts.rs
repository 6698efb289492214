//! Detects hosts that have gone silent, as after a power cut, and daemons that have exited (`exits.rs`). It runs only
//! without a ceph-mon.
//!
//! ```text
//!  each member of the quorum                                              leader
//!  watch.rs: probes the hosts in the maps --- silent, reached before ---> votes.rs: from every member?
//!                                                                         guards.rs: may the hosts be failed?
//!                                                                         witness.rs: have the OSDs lost them too?
//!                                                                         verdict.rs: failover, or the reason against it
//! ```
//! The probes are answered by a host's kernel, so a daemon that is slow or paused is not silent. Silence is no proof of
//! death either: docs/internals/host-failure.md argues why acting on it is safe.

mod exits;
mod fence;
mod guards;
mod health;
mod readiness;
mod record;
mod reports;
mod verdict;
mod votes;
mod watch;
mod witness;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::kv::Transaction;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::Message;

pub(crate) use self::exits::{count_refusals, daemon_probed, report_refusal};
pub(crate) use self::health::check;
pub(crate) use self::record::record_source;
pub(crate) use self::reports::{agreed_timeout, session_opened};
pub(crate) use self::watch::host_probed;
pub(crate) use self::witness::{leases_probed, loss_computed};

use super::command::Command;
use super::{Changed, LocalContext, Round, Service, fs, log, mgr, osd};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::event::SessionId;
use crate::quorum::QuorumView;

/// More silent addresses than one host has, even with a pod for each daemon.
const MANY_HOSTS: usize = 64;

/// The service.
pub(crate) struct Hosts;

#[derive(Debug, Default)]
pub(crate) struct Live {
    exits: exits::Exits,
    sources: record::Sources,
    watch: watch::Watch,
    votes: votes::Votes,
    verdicts: verdict::Logged,
    witnesses: witness::Witnesses,
    reports: reports::Reports,
    pub(crate) readiness: readiness::Readiness,
    /// The sessions that keep Ceph's timeout for a dead monitor.
    pub(crate) slow_sessions: Vec<SessionId>,
    /// On the leader: the hosts whose silence is in the cluster log.
    logged: BTreeSet<IpAddr>,
    /// On the leader: the earliest time at which to count the votes again.
    next_count: Duration,
}

impl Service for Hosts {
    const NAME: &'static str = "hosts";
    const COMMANDS: &'static [&'static [Command]] = &[fence::COMMANDS, readiness::COMMANDS];
    type Map = record::Record;
    type Next = Option<record::Record>;
    type Live = Live;

    fn refresh(record: &mut Arc<record::Record>, _: &mut Live, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        record::refresh(record, cx)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        let has_new_daemons =
            changed.iter().any(|name| [Self::NAME, fs::Fs::NAME, mgr::Mgr::NAME].contains(name));
        if has_new_daemons {
            exits::update(here);
            here.request_upkeep();
        }
        // A silent host whose daemons were just failed may answer again before the next tick.
        if has_new_daemons || changed.contains(&osd::Osd::NAME) && here.live.hosts.watch.has_voted() {
            watch::update(here);
        }
        Ok(())
    }

    fn quorum_formed(here: &mut LocalContext<'_>, _: &QuorumView) {
        here.live.hosts.votes = votes::Votes::default();
        exits::quorum_formed(here);
        watch::update(here);
        reports::update(here, true);
    }

    fn tick(here: &mut LocalContext<'_>) {
        let live = &mut here.live.hosts;
        live.votes.expire(here.view.now.mono);
        live.verdicts.retain(|ip, _| live.votes.has(*ip));
        exits::update(here);
        watch::update(here);
        reports::update(here, false);
        readiness::update(here);
    }

    fn handle_peer_message(here: &mut LocalContext<'_>, from: &AddrVec, message: &Message) -> bool {
        match message {
            Message::HostSilence(vote) => votes::record(here, here.monmap().rank_of_addrs(from), vote),
            Message::DaemonProbe(probe) => exits::record(here, here.monmap().rank_of_addrs(from), probe),
            Message::HostReport(report) => reports::record(here, from, report),
            _ => return false,
        }
        true
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        waive_mon_down_grace(round);
        mark_suspect_mds(round);
        verdict::upkeep(round);
        fence::upkeep(round);
        record::upkeep(round);
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        record::encode(round, value);
        Ok(())
    }
}

/// On the leader: requests upkeep, at a limited rate, because each member repeats its votes many times a second.
fn schedule_count(here: &mut LocalContext<'_>) {
    let (live, now) = (&mut here.live.hosts, here.view.now.mono);
    if now >= live.next_count {
        let hosts = live.votes.hosts().max(live.watch.suspect_count());
        live.next_count = now + Duration::from_millis(if hosts > MANY_HOSTS { 250 } else { 40 });
        verdict::prepare(here);
        if here.live.hosts.votes.hosts() > 0 {
            here.request_upkeep();
        }
    }
}

/// An MDS gets `mds_beacon_mon_down_grace` because its beacons may go to a monitor that is down. That is not the reason
/// if no monitor has reached its host for as long as it takes to mark an OSD down.
fn waive_mon_down_grace(round: &mut Round<'_>) {
    let grace = round.option(opt::OSD_HEARTBEAT_GRACE);
    let silent = round.live.hosts.votes.unanimous(&round.view, |vote| vote.silence.duration >= grace);
    let on_silent = round.maps.fs.map.daemons().filter(|mds| is_on(&mds.addrs, &silent));
    let on_silent: Vec<_> = on_silent.collect();
    round.live.hosts.logged.retain(|ip| silent.contains(ip));
    for mds in on_silent.iter().filter(|mds| !mds.is_laggy()) {
        if let Some(ip) = ips(&mds.addrs).find(|ip| round.live.hosts.logged.insert(*ip)) {
            let evidence = round.live.hosts.votes.evidence(&round.view, ip);
            let text = format!(
                "Host {ip} is silent ({evidence}); its MDS daemons do not get all of mds_beacon_mon_down_grace"
            );
            log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
        }
    }
    fs::set_unreachable(round, on_silent.iter().map(|mds| mds.gid).collect());
}

/// With the option, a new MDS does not wait for the OSDs' grace, which otherwise delays its eviction of clients.
fn mark_suspect_mds(round: &mut Round<'_>) {
    let hosts =
        round.host_failure_timeout().map(|_| round.live.hosts.watch.unanswering()).unwrap_or_default();
    let suspects = round.maps.fs.map.daemons().filter(|mds| is_on(&mds.addrs, &hosts));
    fs::set_suspects(round, suspects.map(|mds| mds.gid).collect());
}

fn ips(addrs: &AddrVec) -> impl Iterator<Item = IpAddr> {
    addrs.0.iter().filter_map(|addr| Some(addr.socket?.ip().to_canonical()))
}

/// Whether a daemon has addresses, and all of them are on these hosts.
fn is_on(addrs: &AddrVec, hosts: &BTreeSet<IpAddr>) -> bool {
    ips(addrs).next().is_some() && ips(addrs).all(|ip| hosts.contains(&ip))
}
