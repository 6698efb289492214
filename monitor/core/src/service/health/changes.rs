//! Lines in the cluster log about health checks that fail, change or clear.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_options::opt;
use mon_types::health::{HealthCheckMap, HealthMutes};
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::release::Release;

use super::check::priority;
use crate::service::{Round, log};

/// The checks that this leader has logged.
#[derive(Debug, Default)]
pub(super) struct Logged(BTreeMap<String, Line>);

#[derive(Debug)]
struct Line {
    at: Duration,
    /// Whether a newer summary is waiting for `mon_health_log_update_period` to pass.
    is_outdated: bool,
}

/// Logs the difference between the committed checks and the new ones.
pub(super) fn log(
    round: &mut Round<'_>,
    before: &HealthCheckMap,
    after: &HealthCheckMap,
    mutes: &HealthMutes,
) {
    if !round.option(opt::MON_HEALTH_TO_CLOG) {
        return;
    }
    let (now, period) = (round.now.mono, round.option(opt::MON_HEALTH_LOG_UPDATE_PERIOD));
    let skips_muted = round.identity.release >= Release::Tentacle;
    let logged = &mut round.live.health.logged.0;
    logged.retain(|code, _| after.0.contains_key(code));
    let mut lines = Vec::new();
    for (code, check) in after.0.iter().filter(|(code, _)| !(skips_muted && mutes.0.contains_key(*code))) {
        let verb = match (before.0.get(code), logged.get_mut(code)) {
            (None, _) => "failed",
            (Some(old), _) if old.severity != check.severity => "update",
            (Some(old), None) if old.summary != check.summary => "update",
            (Some(_), None) => continue,
            (Some(old), Some(line)) => {
                line.is_outdated |= old.summary != check.summary;
                if !line.is_outdated || now < line.at + period {
                    continue;
                }
                "update"
            }
        };
        logged.insert(code.clone(), Line { at: now, is_outdated: false });
        lines.push((priority(check.severity), format!("Health check {verb}: {} ({code})", check.summary)));
    }
    for (code, old) in before.0.iter().filter(|(code, _)| !after.0.contains_key(*code)) {
        let line = match code.as_str() {
            "OSD_FLAGS" => "OSD flags cleared".into(),
            _ => format!("Health check cleared: {code} (was: {})", old.summary),
        };
        lines.push((Priority::INFO, line));
    }
    if !before.0.is_empty() && after.0.is_empty() {
        lines.push((Priority::INFO, "Cluster is now healthy".into()));
    }
    for (priority, line) in lines {
        log::write(round, priority, CHANNEL_CLUSTER, line);
    }
}
