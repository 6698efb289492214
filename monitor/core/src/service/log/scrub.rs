//! Logs scrub results in Ceph's wording, which administrators search for (`Monitor::scrub`).

use std::collections::BTreeMap;
use std::fmt::Display;

use mon_types::id::Rank;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::ScrubResult;

use super::report;
use crate::quorum::{Difference, ScrubReport};
use crate::service::LocalContext;

pub(crate) fn report_scrub(here: &mut LocalContext<'_>, scrub: &ScrubReport) {
    if scrub.differences.is_empty() {
        let members: Vec<String> = scrub.members.iter().map(Rank::to_string).collect();
        let text = format!("scrub ok on {}: ScrubResult(keys {})", members.join(","), list(&scrub.keys));
        return report(here, Priority::DEBUG, CHANNEL_CLUSTER, text);
    }
    report(here, Priority::ERROR, CHANNEL_CLUSTER, "scrub mismatch".into());
    for Difference { leader, member, leader_result, member_result } in &scrub.differences {
        for (rank, has) in [(leader, leader_result), (member, member_result)] {
            let ScrubResult { prefix_keys, prefix_crc } = has;
            let text =
                format!(" mon.{rank} ScrubResult(keys {} crc {})", list(prefix_keys), list(prefix_crc));
            report(here, Priority::ERROR, CHANNEL_CLUSTER, text);
        }
    }
}

pub(crate) fn report_scrub_in_progress(here: &mut LocalContext<'_>) {
    report(here, Priority::INFO, CHANNEL_CLUSTER, "scrub already in progress".into());
}

fn list<T: Display>(by_prefix: &BTreeMap<String, T>) -> String {
    let all: Vec<String> = by_prefix.iter().map(|(prefix, value)| format!("{prefix}={value}")).collect();
    format!("{{{}}}", all.join(","))
}
