//! Logs lease factors that ceph-mon rejects, in its wording (`Monitor::sanitize_options`).

use std::time::Duration;

use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::report;
use crate::config::Config;
use crate::service::LocalContext;

/// Logs each factor with which leases would expire or time out in a quorum with a ceph-mon.
pub(crate) fn report_bad_lease_factors(here: &mut LocalContext<'_>, config: &Config) {
    // Rounding hides that the durations are whole nanoseconds.
    let factor = |time: Duration| (time.div_duration_f64(config.lease) * 1e5).round() / 1e5;
    if config.lease_renew_interval >= config.lease {
        let factor = factor(config.lease_renew_interval);
        let text = format!("mon_lease_renew_interval_factor ({factor}) must be less than 1.0");
        report(here, Priority::ERROR, CHANNEL_CLUSTER, text);
    }
    if config.lease_ack_timeout <= config.lease {
        let factor = factor(config.lease_ack_timeout);
        let text = format!("mon_lease_ack_timeout_factor ({factor}) must be greater than 1.0");
        report(here, Priority::ERROR, CHANNEL_CLUSTER, text);
    }
}
