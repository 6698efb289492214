//! OSD failure reports, and OSDs that mark themselves down or dead.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::map::MapFlags;
use mon_osdmap::osd::{Osd, OsdState};
use mon_osdmap::{Incremental, OsdId};
use mon_types::caps::Access;
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::osd::FailureFlags;
use mon_types::message::{MOSDFailure, MOSDMarkMeDead, MOSDMarkMeDown};

use crate::bug::{self, Bug};
use crate::service::osd::daemons::beacon::{
    is_booted_instance, laggy_secs, send_maps_if_down, sender_if_up, sender_osd,
};
use crate::service::osd::daemons::boot::has_flag;
use crate::service::osd::epoch::pending::{changed_sending_maps, request_epoch};
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Round, View, log};

/// The failure reports against one OSD.
#[derive(Debug)]
pub(in crate::service::osd) struct Reports {
    /// The epoch in which the reported OSD booted.
    up_from: MapEpoch,
    /// For each reporter, since when the OSD has not responded.
    since: BTreeMap<OsdId, FailedSince>,
}

/// The start of a failure. It has two parts, because it may precede the start of the monotonic clock.
#[derive(Debug, Clone, Copy)]
struct FailedSince {
    /// The time of the report, on the monotonic clock.
    reported_at: Duration,
    /// How long the OSD had not responded by then.
    failed_for: Duration,
}

impl FailedSince {
    fn elapsed(self, now: Duration) -> Duration {
        now.saturating_sub(self.reported_at).saturating_add(self.failed_for)
    }
}

impl Reports {
    /// Whether the OSD has stayed up since it was reported. A monitor that catches up can miss its restart.
    pub(super) fn are_current_for(&self, osd: &Osd) -> bool {
        osd.is_up() && osd.info.up_from == self.up_from
    }
}

pub(in crate::service::osd) fn handle_failure(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDFailure,
) -> Prepared {
    let nothing = Prepared::Unchanged(Answer::Nothing);
    // An OSD that was marked down itself may still cancel its reports.
    let is_cancel = !message.flags.contains(FailureFlags::FAILED);
    let cancels =
        sender_osd(requester).filter(|id| is_cancel && is_booted_instance(round.osdmap(), *id, requester));
    let Some(reporter) = sender_if_up(round.osdmap(), requester).or(cancels) else {
        return send_maps_if_down(round.osdmap(), requester, message.epoch);
    };
    let (target, map) = (message.target, round.osdmap());
    let maps = Prepared::Unchanged(Answer::OsdMaps(message.epoch.next()));
    // An OSD that was marked down while running comes up again at the same address.
    let is_recent = |osd: &Osd| osd.info.up_from <= message.epoch || bug::is_on(Bug::OldReportCounts);
    let is_known = map
        .osd(target)
        .is_some_and(|osd| osd.is_up() && osd.addrs.client == message.target_addrs && is_recent(osd));
    if message.fsid != round.identity.fsid || !is_known {
        // The reporter has an old map.
        return maps;
    }
    if is_cancel {
        if let Some(reports) = round.live.osd.reports.get_mut(&target)
            && reports.since.remove(&reporter).is_some()
        {
            let text = format!("osd.{target} failure report canceled by osd.{reporter}");
            log::write_lazily(round, Priority::DEBUG, CHANNEL_CLUSTER, text);
        }
        return nothing;
    }
    // Monitors send reports again after an election. An OSD that was down meanwhile has forgotten its own, and would
    // never cancel them.
    let is_from_before_boot = map.osd(reporter).is_some_and(|osd| osd.info.up_from > message.epoch);
    if is_from_before_boot || !can_mark_down(round, target) {
        return nothing;
    }
    if message.flags.contains(FailureFlags::IMMEDIATE) {
        let text = format!("osd.{target} reported immediately failed by osd.{reporter}");
        log::write(round, Priority::DEBUG, CHANNEL_CLUSTER, text);
        let at = location(round, target);
        let text = format!("osd.{target} failed ({at}) (connection refused reported by osd.{reporter})");
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        mark_dead(round, target);
        return changed_sending_maps(round, message.epoch.next());
    }
    let failed_for = Duration::from_secs(u64::try_from(message.failed_for_secs).unwrap_or_default());
    let since = FailedSince { reported_at: round.now.mono, failed_for };
    let up_from = map.osd(target).map_or(message.epoch, |osd| osd.info.up_from);
    let reports =
        round.live.osd.reports.entry(target).or_insert_with(|| Reports { up_from, since: BTreeMap::new() });
    reports.since.entry(reporter).or_insert(since);
    let text = format!("osd.{target} reported failed by osd.{reporter}");
    log::write_lazily(round, Priority::DEBUG, CHANNEL_CLUSTER, text);
    match check_failure(round, target) {
        true => changed_sending_maps(round, message.epoch.next()),
        false => nothing,
    }
}

/// Marks an OSD down if enough peers have reported it failed for long enough. Reporters are counted by host,
/// because the OSDs of one host may have lost their own network.
fn check_failure(round: &mut Round<'_>, target: OsdId) -> bool {
    let now = round.now.mono;
    let map = round.osdmap();
    let Some(osd) = map.osd(target) else { return false };
    let Some(reports) = round.live.osd.reports.get(&target) else { return false };
    let Some(failed_for) = reports.since.values().map(|since| since.elapsed(now)).min() else { return false };
    let mut grace = round.option(opt::OSD_HEARTBEAT_GRACE).as_secs_f64();
    if failed_for.as_secs_f64() < grace {
        return false;
    }
    let reporter_subtrees: BTreeSet<i32> = reports
        .since
        .keys()
        .filter(|id| map.exists(**id))
        .map(|id| reporter_subtree(&round.view, round.live, *id))
        .collect();
    if round.option(opt::MON_OSD_ADJUST_HEARTBEAT_GRACE) {
        let since_down = |osd: &Osd| {
            Duration::from_secs(round.now.wall.sec.saturating_sub(osd.xinfo.down_stamp.sec).into())
        };
        let reporters_lag: f64 = reports
            .since
            .keys()
            .filter_map(|reporter| map.osd(*reporter))
            .map(|reporter| laggy_secs(round, reporter, since_down(reporter)))
            .sum();
        grace += laggy_secs(round, osd, failed_for) + reporters_lag / reports.since.len() as f64;
    }
    let wanted = usize::try_from(round.option(opt::MON_OSD_MIN_DOWN_REPORTERS)).unwrap_or(usize::MAX);
    if failed_for.as_secs_f64() < grace
        || (reporter_subtrees.len() < wanted && !bug::is_on(Bug::OneReporterSuffices))
    {
        return false;
    }
    let (count, secs) = (reporter_subtrees.len(), failed_for.as_secs_f64());
    let text = format!(
        "osd.{target} failed ({}) ({count} reporters from different {} after {secs:.6} >= grace {grace:.6})",
        location(round, target),
        round.option(opt::MON_OSD_REPORTER_SUBTREE_LEVEL)
    );
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    mark_down(round, target);
    true
}

/// Returns the OSD's ancestor of the type `mon_osd_reporter_subtree_level`, or the OSD if it has none.
pub(crate) fn reporter_subtree(view: &View<'_>, live: &crate::service::Live, id: OsdId) -> i32 {
    let crush = &view.maps.osd.map.crush;
    let level = crush.type_named(&view.option(opt::MON_OSD_REPORTER_SUBTREE_LEVEL));
    let is_level = |item: &i32| crush.bucket(*item).map(|bucket| i32::from(bucket.type_id)) == level;
    live.config.crush.ancestors(id.0).find(is_level).unwrap_or(id.0)
}

/// Marks an OSD down, and logs the cause.
pub(crate) fn mark_failed(round: &mut Round<'_>, id: OsdId, cause: &str) {
    let text = format!("osd.{id} failed ({}) ({cause})", location(round, id));
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    mark_down(round, id);
}

/// Formats an OSD's CRUSH location for the cluster log, from the root down: `root=default,host=a`.
fn location(round: &Round<'_>, id: OsdId) -> String {
    let (crush, ancestors) = (&round.osdmap().crush, round.live.config.crush.ancestors(id.0));
    let shown = |item| crush.type_and_name(item).map(|(kind, name)| format!("{kind}={name}"));
    let mut levels: Vec<String> = ancestors.filter_map(shown).collect();
    levels.reverse();
    levels.join(",")
}

/// Resets the laggy statistics of an OSD that goes down for the first time in 48 half-lives.
pub(in crate::service::osd) fn reset_stale_laggy_stats(view: &View<'_>, inc: &mut Incremental) {
    let threshold = view.option(opt::MON_OSD_LAGGY_HALFLIFE).saturating_mul(48);
    for (id, _) in inc.new_state.iter().filter(|(_, change)| change.contains(OsdState::UP)) {
        let Some(known) = view.maps.osd.map.osd(*id).map(|osd| osd.xinfo) else { continue };
        let is_laggy = known.laggy_interval != 0 || known.laggy_probability != Default::default();
        let quiet_for = i64::from(inc.modified.sec) - i64::from(known.down_stamp.sec);
        if is_laggy && known.down_stamp.sec != 0 && quiet_for > threshold {
            let xinfo = inc.new_xinfo.entry(*id).or_insert(known);
            xinfo.down_stamp = inc.modified;
            xinfo.laggy_probability = Default::default();
            xinfo.laggy_interval = 0;
        }
    }
}

/// Rechecks the failure reports, since the grace period may have expired by now.
pub(in crate::service::osd) fn upkeep(round: &mut Round<'_>) {
    // A reporter that has crashed or restarted never cancels its report.
    let (now, kept) = (
        round.now.mono,
        round.option(opt::OSD_HEARTBEAT_GRACE).saturating_add(round.option(opt::OSD_HEARTBEAT_STALE)),
    );
    round.live.osd.reports.retain(|_, reports| {
        reports.since.retain(|_, since| since.elapsed(now) < kept);
        !reports.since.is_empty()
    });
    let targets: Vec<OsdId> = round.live.osd.reports.keys().copied().collect();
    for target in targets {
        if is_epoch_full(round) {
            break;
        }
        if can_mark_down(round, target) {
            check_failure(round, target);
        }
    }
}

/// Whether an OSD is up and may be marked down: `nodown` is not set, and `mon_osd_min_up_ratio` is met. If few OSDs
/// are left, it is more likely that the monitors are cut off.
pub(crate) fn can_mark_down(round: &mut Round<'_>, id: OsdId) -> bool {
    let min_up_ratio = round.option(opt::MON_OSD_MIN_UP_RATIO);
    let Some(osd) = round.next_osdmap().osd(id).filter(|osd| osd.is_up()) else { return false };
    if has_flag(round, id, &osd, MapFlags::NODOWN, OsdState::NODOWN) {
        return false;
    }
    let (all, up) = round.maps.osd.counts();
    let map = round.next_osdmap();
    let goes_down =
        |(id, change): &(&OsdId, &OsdState)| change.contains(OsdState::UP) && map.base.is_up(**id);
    let up = up - map.next.new_state.iter().filter(goes_down).count() as u32;
    f64::from(up) / f64::from(all.max(1)) >= min_up_ratio
}

/// Whether upkeep should mark no more OSDs down in this epoch. It runs again after each epoch.
pub(super) fn is_epoch_full(round: &Round<'_>) -> bool {
    const STATE_CHANGES_MAX: usize = 1000;
    round.next.osd.inc.as_ref().is_some_and(|inc| inc.new_state.len() >= STATE_CHANGES_MAX)
}

pub(in crate::service::osd) fn mark_down(round: &mut Round<'_>, id: OsdId) {
    if round.next_osdmap().change_state(id, OsdState::default(), OsdState::UP) {
        round.live.osd.reports.remove(&id);
        request_epoch(round);
    }
}

/// Marks an OSD down and dead. It is certain to serve no more clients, so PGs need not wait for it.
fn mark_dead(round: &mut Round<'_>, id: OsdId) {
    mark_down(round, id);
    let map = round.next_osdmap();
    if let Some(osd) = map.osd(id) {
        let mut xinfo = osd.xinfo;
        xinfo.dead_epoch = map.next.epoch;
        map.next.new_xinfo.insert(id, xinfo);
    }
}

/// Handles `MOSDMarkMeDown`. A stopping OSD waits for the reply, so that its clients fail over at once.
pub(in crate::service::osd) fn handle_mark_me_down(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDMarkMeDown,
) -> Prepared {
    let answer = || match message.wants_answer {
        true => {
            let answer = MOSDMarkMeDown {
                paxos: Default::default(),
                wants_answer: false,
                is_dead: false,
                ..message.clone()
            };
            Answer::Message(Box::new(answer.into()))
        }
        false => Answer::Nothing,
    };
    if !requester.may("osd", Access::EXECUTE) || message.fsid != round.identity.fsid {
        return Prepared::Unchanged(Answer::Nothing);
    }
    let map = round.osdmap();
    let is_there = map.addrs(message.target).is_some_and(|addrs| addrs.client == message.target_addrs);
    if sender_osd(requester).is_none() || !is_there || !can_mark_down(round, message.target) {
        return Prepared::Unchanged(answer());
    }
    let text = format!(
        "osd.{} marked itself down{}",
        message.target,
        if message.is_dead { " and dead" } else { "" }
    );
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    match message.is_dead {
        true => mark_dead(round, message.target),
        false => mark_down(round, message.target),
    }
    Prepared::Changed(answer())
}

pub(in crate::service::osd) fn handle_mark_me_dead(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDMarkMeDead,
) -> Prepared {
    let is_osd = sender_osd(requester) == Some(message.target);
    let Some(osd) = round.next_osdmap().osd(message.target) else {
        return Prepared::Unchanged(Answer::Nothing);
    };
    if !is_osd || !osd.exists() || osd.is_up() || message.fsid != round.identity.fsid {
        return Prepared::Unchanged(Answer::OsdMaps(message.epoch.next()));
    }
    let mut xinfo = osd.xinfo;
    xinfo.dead_epoch = MapEpoch(message.epoch.0.max(xinfo.dead_epoch.0));
    round.next_osdmap().next.new_xinfo.insert(message.target, xinfo);
    let text = format!("osd.{} marked itself dead as of e{}", message.target, message.epoch);
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    changed_sending_maps(round, message.epoch.next())
}
