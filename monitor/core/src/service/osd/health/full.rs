//! Health checks for full OSDs and for full ratios that are out of order.

use mon_osdmap::OsdMap;
use mon_osdmap::osd::OsdState;
use mon_types::health::{HealthCheckMap, Severity};

use super::{Options, add_check};

pub(super) fn checks(checks: &mut HealthCheckMap, map: &OsdMap, options: &Options) {
    check_ratio_order(checks, map, options);
    for (state, code, severity, word, spaced) in [
        (OsdState::FULL, "OSD_FULL", Severity::Error, "full", "full"),
        (OsdState::BACKFILLFULL, "OSD_BACKFILLFULL", Severity::Warning, "backfillfull", "backfill full"),
        (OsdState::NEARFULL, "OSD_NEARFULL", Severity::Warning, "nearfull", "near full"),
    ] {
        // Only an OSD's worst state counts.
        let worst = |osd: &mon_osdmap::osd::Osd| {
            let all = [OsdState::FULL, OsdState::BACKFILLFULL, OsdState::NEARFULL];
            all.into_iter().find(|state| osd.state.contains(*state))
        };
        let found = map.existing().filter(|(_, osd)| osd.is_up() && osd.is_in() && worst(osd) == Some(state));
        let lines = found.map(|(id, _)| format!("osd.{id} is {spaced}")).collect();
        add_check(checks, code, severity, lines, |count| format!("{count} {word} osd(s)"));
    }
}

/// Checks the order of the ratios. A ratio below the preceding one is treated as equal to it.
fn check_ratio_order(checks: &mut HealthCheckMap, map: &OsdMap, options: &Options) {
    // The option may be a percentage.
    let failsafe = options.failsafe_full_ratio;
    let ratios = [
        ("nearfull_ratio", f64::from(map.nearfull_ratio)),
        ("backfillfull_ratio", f64::from(map.backfillfull_ratio)),
        ("full_ratio", f64::from(map.full_ratio)),
        ("osd_failsafe_full_ratio", if failsafe > 1.0 { failsafe / 100.0 } else { failsafe }),
    ];
    let (mut before, mut detail) = (ratios[0], Vec::new());
    for (name, ratio) in ratios.into_iter().skip(1) {
        if ratio as f32 >= before.1 as f32 {
            before = (name, ratio);
            continue;
        }
        let (low, high) = (ratio as f32, before.1 as f32);
        detail.push(format!("{name} ({low}) < {} ({high}), increased", before.0));
        before = (name, before.1);
    }
    if !detail.is_empty() {
        let check = checks.add("OSD_OUT_OF_ORDER_FULL", Severity::Error, "full ratio(s) out of order");
        check.count = 0;
        check.detail = detail;
    }
}
