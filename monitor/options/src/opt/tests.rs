use std::collections::BTreeSet;
use std::time::Duration;

use super::no_effect::{NO_EFFECT, matches};
use super::*;
use crate::row::{Kind, Update, Value, flag_name, variable_name};
use crate::spec::OptionType;

/// Options that are named like monitor options but are read only by the manager, OSDs or clients.
const OF_OTHER_DAEMONS: &[&str] = &[
    "auth_client_required",
    "mon_cache_target_full_warn_ratio",
    "mon_client_*",
    "mon_delta_reset_interval",
    "mon_osd_err_op_age_ratio",
    "mon_osd_snap_trim_queue_warn_on",
    "mon_osd_warn_*",
    "mon_pg_*",
    "mon_pool_quota_*",
    "mon_reweight_*",
    "mon_stat_smooth_intervals",
    "mon_target_pg_per_osd",
    "mon_warn_on_misplaced",
    "mon_warn_on_pool_no_app*",
    "mon_warn_on_slow_ping_*",
    "mon_warn_on_too_few_osds",
    "mon_warn_pg_not_*",
    "osd_pool_default_read_ratio",
    "osd_pool_default_cache_max_evict_check_size",
    "osd_tier_promote_*",
];

fn names_in_any_release() -> BTreeSet<&'static str> {
    Release::ALL.into_iter().flat_map(|release| Table::of(release).all().map(|spec| spec.name)).collect()
}

#[test]
fn every_monitor_option_is_honored_or_listed() {
    let prefixes = ["mon_", "paxos_", "auth_", "cephx_", "log_", "clog_", "err_", "osd_pool_", "osd_tier_"];
    let missing: Vec<_> = names_in_any_release()
        .into_iter()
        .filter(|name| prefixes.iter().any(|prefix| name.starts_with(prefix)))
        .filter(|name| support(name) == Support::OtherDaemon)
        .filter(|name| !OF_OTHER_DAEMONS.iter().any(|pattern| matches(pattern, name)))
        .collect();
    assert_eq!(missing, [""; 0], "add a row, or a reason to no_effect.rs");
}

#[test]
fn options_listed_without_effect_exist_and_have_no_row() {
    let names = names_in_any_release();
    let stale: Vec<_> = NO_EFFECT
        .iter()
        .flat_map(|(_, patterns)| *patterns)
        .filter(|pattern| !names.iter().any(|name| matches(pattern, name) && row(name).is_none()))
        .collect();
    assert!(stale.is_empty(), "{stale:?}");
}

/// ceph-mon reads these too, but administrators set them in `global` for other daemons.
#[test]
fn options_mainly_of_other_daemons_cause_no_warning() {
    for name in [
        "osd_memory_base",
        "osd_memory_expected_fragmentation",
        "filestore_merge_threshold",
        "mon_client_max_log_entries_per_message",
        "leveldb_cache_size",
    ] {
        assert!(matches!(support(name), Support::OtherDaemon), "{name}");
    }
}

#[test]
fn names_flags_and_variables_are_unique() {
    let names: Vec<_> = rows().flat_map(Row::names).collect();
    for derive in [str::to_owned, flag_name, variable_name] {
        assert_eq!(names.iter().map(|name| derive(name)).collect::<BTreeSet<_>>().len(), names.len());
    }
}

#[test]
fn rows_agree_with_cephs_tables() {
    for (row, release) in rows().flat_map(|row| Release::ALL.map(|release| (row, release))) {
        let name = row.name;
        assert_eq!(Table::find_in_any(release, name).is_some(), row.is_cephs, "{name}");
        let spec = row.spec(release);
        let fits = match spec.kind {
            OptionType::Bool => row.kind == Kind::Bool,
            OptionType::Int | OptionType::Uint => {
                matches!(row.kind, Kind::Integer | Kind::Percent | Kind::Duration)
            }
            OptionType::Size => row.kind == Kind::Size,
            OptionType::Float => matches!(row.kind, Kind::Float | Kind::Duration),
            OptionType::Secs => matches!(row.kind, Kind::Integer | Kind::Duration),
            OptionType::Millisecs => false,
            OptionType::Str | OptionType::Addr | OptionType::AddrVec | OptionType::Uuid => {
                matches!(row.kind, Kind::Text | Kind::Path | Kind::Secret)
            }
        };
        assert!(fits, "{name} is {:?} in {release}", spec.kind);
        let default = row.default(release);
        assert_eq!(row.normalize(&default, release), Ok(default), "{name}");
    }
}

/// Each of these can be changed while ceph-mon runs.
#[test]
fn few_of_cephs_runtime_options_need_a_restart() {
    let needs_restart = |row: &&Row| {
        row.is_cephs && row.update != Update::Runtime && row.spec(Release::Reef).can_update_at_runtime()
    };
    let names: Vec<_> = rows().filter(needs_restart).map(|row| row.name).collect();
    assert_eq!(
        names,
        [
            "ms_bind_msgr1",
            "ms_bind_retry_count",
            "ms_bind_retry_delay",
            "mon_compact_on_start",
            "mon_session_timeout",
            "mon_election_default_strategy",
            "mon_con_tracker_score_halflife"
        ]
    );
}

#[test]
fn values_take_cephs_forms_and_a_few_more() {
    for (name, text, expected) in [
        ("mon_allow_pool_delete", "2", Some("true")),
        ("mon_allow_pool_delete", "No", Some("false")),
        ("mon_allow_pool_delete", "maybe", None),
        ("paxos_min", "10K", Some("10000")),
        ("paxos_min", "0", None),
        ("osd_pool_default_crush_rule", "-1", Some("-1")),
        ("osd_pool_default_size", "11", None),
        ("mon_data_avail_warn", "15%", Some("15")),
        ("mon_data_avail_warn", "101", None),
        ("mon_sync_max_payload_size", "1 MiB", Some("1048576")),
        ("mon_sync_max_payload_size", "64k", Some("65536")),
        ("mon_sync_max_payload_size", "1X", None),
        ("mon_sync_max_payload_size", "99999999999G", None),
        ("mon_lease", "7", Some("7.000000")),
        ("mon_lease", "500ms", Some("0.500000")),
        ("mon_lease", "50ms", None),
        ("mon_lease", "nan", None),
        ("mon_lease", "", None),
        ("mon_scrub_interval", "2 weeks", Some("1209600")),
        ("mon_op_history_slow_op_threshold", "0.25", Some("0.250000")),
        ("mon_osd_down_out_interval", "1h30m", Some("5400")),
        ("mon_osd_down_out_interval", "soon", None),
        ("mon_http_patience", "2m", Some("120.000000")),
        ("debug_mon", "10", Some("10/10")),
        ("debug_mon", "200", None),
        ("osd_pool_default_type", "mirrored", None),
    ] {
        let normal = row(name).unwrap().normalize(text, Release::Tentacle).ok();
        assert_eq!(normal.as_deref(), expected, "{name} = {text}");
    }
}

#[test]
fn extreme_values_saturate() {
    assert_eq!(Duration::from_normal("-1"), Some(Duration::ZERO));
    assert_eq!(Duration::from_normal("1e300"), Some(Duration::from_secs(u32::MAX.into())));
    assert_eq!(i64::from_normal("18000000000000000000"), Some(i64::MAX));
}

#[test]
fn defaults_follow_the_release() {
    let plugin = |release| OSD_POOL_DEFAULT_ERASURE_CODE_PROFILE.default(release);
    assert!(plugin(Release::Reef).contains("jerasure") && plugin(Release::Tentacle).contains("isa"));
    assert_eq!(MON_LOG_MAX.default(Release::Pacific), 10_000, "from a release that has the option");
}
