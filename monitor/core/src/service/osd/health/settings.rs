//! Health checks for flags and settings that restrict the cluster or parts of it.

use mon_osdmap::OsdMap;
use mon_osdmap::features::osd_release;
use mon_osdmap::map::MapFlags;
use mon_osdmap::osd::OsdState;
use mon_types::addr::EntityAddr;
use mon_types::caps::Network;
use mon_types::health::{HealthCheckMap, Severity};

use super::{Options, add_check};
use crate::service::checks::has_check;
use crate::service::osd::commands::flags::SETTABLE;

/// The flags on OSDs, CRUSH nodes and device classes that raise a warning.
const WARNED_OSD_FLAGS: OsdState =
    OsdState::NOUP.with(OsdState::NODOWN).with(OsdState::NOIN).with(OsdState::NOOUT);

pub(super) fn checks(checks: &mut HealthCheckMap, map: &OsdMap, options: &Options) {
    let worth_a_warning = SETTABLE.into_iter().filter(|flag| *flag != MapFlags::NOAUTOSCALE);
    let set = worth_a_warning.chain([MapFlags::FULL, MapFlags::PAUSERD, MapFlags::PAUSEWR]);
    let set = set.filter(|flag| map.flags.contains(*flag)).fold(MapFlags::default(), MapFlags::with);
    if !set.is_empty() {
        let flags = set.to_string();
        let count = flags.len();
        let check = checks.add("OSDMAP_FLAGS", Severity::Warning, format!("{flags} flag(s) set"));
        // ceph-mon uses the length of the string as the count, and mutes compare it.
        check.count = i64::try_from(count).unwrap_or(i64::MAX);
    }
    add_check(checks, "OSD_FLAGS", Severity::Warning, flag_details(map), |count| {
        format!("{count} OSDs or CRUSH {{nodes, device-classes}} have {{NOUP,NODOWN,NOIN,NOOUT}} flags set")
    });
    if options.degraded_stretch_mode {
        check_stretch_mode(checks, map);
    }
    check_tunables(checks, map, options);
    check_upgrade_finished(checks, map, options);
    check_unreachable(checks, map, options);
    if map.epoch.0 > 0 && !map.flags.contains(MapFlags::SORTBITWISE) {
        checks.add("OSD_NO_SORTBITWISE", Severity::Warning, "'sortbitwise' flag is not set").count = 0;
    }
}

/// Reports OSDs with a public address outside `public_network`. Like ceph-mon, this skips OSDs with only one
/// address.
fn check_unreachable(checks: &mut HealthCheckMap, map: &OsdMap, options: &Options) {
    let listed = options.public_network.split([',', ';', ' ', '\t']).filter(|network| !network.is_empty());
    let networks: Vec<Network> = listed.map(|network| Network(network.into())).collect();
    if networks.is_empty() || !has_check(options.release, "OSD_UNREACHABLE") {
        return;
    }
    let is_outside = |addr: &EntityAddr| {
        !networks.iter().any(|network| network.contains(addr.socket.map(|socket| socket.ip())))
    };
    let outside = map.existing().filter(|(_, osd)| {
        let addrs = &osd.addrs.client.0;
        osd.is_up() && addrs.len() >= 2 && addrs.iter().take(2).any(is_outside)
    });
    let line = |id| format!("osd.{id}'s public address is not in '{}' subnet", options.public_network);
    add_check(
        checks,
        "OSD_UNREACHABLE",
        Severity::Error,
        outside.map(|(id, _)| line(id)).collect(),
        |count| format!("{count} osds(s) {} not reachable", if count == 1 { "is" } else { "are" }),
    );
}

/// Reports degraded or recovering stretch mode.
fn check_stretch_mode(checks: &mut HealthCheckMap, map: &OsdMap) {
    let mode = map.stretch;
    if mode.degraded == 0 {
        return;
    }
    let (code, verb) = match mode.recovering {
        0 => ("DEGRADED_STRETCH_MODE", "missing"),
        _ => ("RECOVERING_STRETCH_MODE", "recovering"),
    };
    let (needed, all) = (mode.degraded, mode.bucket_count);
    let summary =
        format!("We are {verb} stretch mode buckets, only requiring {needed} of {all} buckets to peer");
    checks.add(code, Severity::Warning, summary).count = 0;
}

fn flag_details(map: &OsdMap) -> Vec<String> {
    let crush = &map.crush;
    let set = |state: OsdState| {
        let single = [OsdState::NODOWN, OsdState::NOIN, OsdState::NOOUT, OsdState::NOUP];
        let set = single.into_iter().filter(|flag| state.contains(*flag));
        set.flat_map(OsdState::names).collect::<Vec<_>>().join(",")
    };
    let osds = map.existing().filter(|(_, osd)| osd.state.intersects(WARNED_OSD_FLAGS));
    let mut lines: Vec<String> =
        osds.map(|(id, osd)| format!("osd.{id} has flags {}", set(osd.state))).collect();
    for (id, state) in map.crush_node_flags.iter().filter(|(_, state)| state.intersects(WARNED_OSD_FLAGS)) {
        // `osd setcrushmap` leaves the flags of removed buckets behind, and no command can name them.
        let Some(name) = crush.names.get(id) else { continue };
        let kind = crush.bucket(*id).and_then(|bucket| crush.types.get(&bucket.type_id.into()));
        lines.push(format!("{} {name} has flags {}", kind.map_or("osd", String::as_str), set(*state)));
    }
    for (class, state) in
        map.device_class_flags.iter().filter(|(_, state)| state.intersects(WARNED_OSD_FLAGS))
    {
        let name = crush.class_names.get(class).map_or("", String::as_str);
        lines.push(format!("device class '{name}' has flags {}", set(*state)));
    }
    lines
}

fn check_tunables(checks: &mut HealthCheckMap, map: &OsdMap, options: &Options) {
    let least = map.crush.min_required_release();
    // Ceph's release names are in alphabetical order.
    if options.tunables && least < options.required_tunables.as_str() {
        let summary =
            format!("crush map has legacy tunables (require {least}, min is {})", options.required_tunables);
        let check = checks.add("OLD_CRUSH_TUNABLES", Severity::Warning, summary);
        check.count = 0;
        check
            .detail
            .push("see 'ceph osd crush tunables': newer profiles place data better, but move it".into());
    }
    if options.straw_version && map.crush.tunables.straw_calc_version == 0 {
        let summary = "crush map has straw_calc_version=0";
        let check = checks.add("OLD_CRUSH_STRAW_CALC_VERSION", Severity::Warning, summary);
        check.count = 0;
        check.detail.push("see 'ceph osd crush set-tunable straw_calc_version 1'".into());
    }
}

/// Warns if all OSDs run a release newer than `require_osd_release`, whose features therefore stay disabled.
fn check_upgrade_finished(checks: &mut HealthCheckMap, map: &OsdMap, options: &Options) {
    let up = map.existing().filter(|(_, osd)| osd.is_up());
    let releases = up.map(|(_, osd)| osd_release(osd.xinfo.features));
    let Some(release) = releases.min().map(|oldest| oldest.min(options.release.number())) else { return };
    if map.require_osd_release < release {
        let summary = format!("all OSDs are running {release} or later but require_osd_release < {release}");
        let check = checks.add("OSD_UPGRADE_FINISHED", Severity::Warning, summary.clone());
        check.count = 0;
        check.detail.push(summary);
    }
}
