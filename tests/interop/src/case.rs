//! The list of interop test cases.

mod access;
mod backup;
mod cephadm;
mod cli;
mod clocks;
mod doctor;
mod filesystems;
mod gateways;
mod hostile;
mod join;
mod kernel;
mod leader;
mod managers;
mod maps;
mod migration;
mod mixed;
mod modes;
mod msgr1;
mod nautilus;
mod options;
mod osds;
mod peon;
mod pools;
mod power;
pub(crate) mod preview;
mod ranks;
mod refusals;
mod releases;
mod rook;
mod rust_client;
mod shapes;
mod store;
mod succession;
mod sync;
mod takeover;
mod ui;
mod upgrade;
mod verdicts;
mod watch;
mod write_load;

use anyhow::Result;
use serde_json::Value;

use self::verdicts::Situation;
use crate::ceph_root::CephRoot;
use crate::cluster::{Cluster, CommandReply, Kind, Plan};
use crate::differ;
use crate::runner::{Case, World};

const ALL_RELEASES: &[u8] = &[16, 18, 20];
/// For cases that do not depend on the client's release.
const ONE_RELEASE: &[u8] = &[18];

/// All cases, the slowest first. `make soak` runs each, and CI those that `xtask/src/system.rs` lists.
pub(crate) const ALL: &[Case] = &[
    case("verdicts::recovering", &[18], |world| verdicts::run(world, Situation::Recovering)),
    case("verdicts::degraded", &[20], |world| verdicts::run(world, Situation::Degraded)),
    case("verdicts::backfilling", &[16], |world| verdicts::run(world, Situation::Backfilling)),
    case("verdicts::nearly_full", &[18], |world| verdicts::run(world, Situation::NearlyFull)),
    case("verdicts::crowded", &[20], |world| verdicts::run(world, Situation::Crowded)),
    case("verdicts::stretched", &[20], |world| verdicts::run(world, Situation::Stretched)),
    case("nautilus::store_is_taken_over", &[16], nautilus::store_is_taken_over),
    case("nautilus::client_is_served", ALL_RELEASES, nautilus::client_is_served),
    case("backup::restores_with_osds", ALL_RELEASES, backup::restores_with_osds),
    case("backup::to_s3", ONE_RELEASE, backup::to_s3),
    alone("ui::follows_the_leader", ONE_RELEASE, ui::follows_the_leader),
    case("upgrade::across_releases", &[16], upgrade::across_releases),
    case("upgrade::from_previous_version", ALL_RELEASES, upgrade::from_previous_version),
    case("differ::gateways", &[20], differ::gateways),
    case("gateways::survive_takeover_and_rollback", &[20], gateways::survive_takeover_and_rollback),
    case("clocks::jump_does_no_harm", ONE_RELEASE, clocks::jump_does_no_harm),
    case("doctor::examines_ceph_mon_peers", ALL_RELEASES, doctor::examines_ceph_mon_peers),
    case("doctor::lists_clients", ALL_RELEASES, doctor::lists_clients),
    case("cli::exit_codes", ALL_RELEASES, cli::exit_codes),
    case("leader::changes_membership", ALL_RELEASES, leader::changes_membership),
    case("leader::dies_and_returns", ALL_RELEASES, leader::dies_and_returns),
    case("leader::serves_ceph_mon_peons", ALL_RELEASES, leader::serves_ceph_mon_peons),
    case("leader::waits_for_old_leases", ALL_RELEASES, leader::waits_for_old_leases),
    case("write_load::stalls_no_read", ALL_RELEASES, write_load::stalls_no_read),
    case("migration::there_and_back", ALL_RELEASES, migration::there_and_back),
    case("sync::from_ceph_mon", ALL_RELEASES, sync::from_ceph_mon),
    case("sync::to_ceph_mon", ALL_RELEASES, sync::to_ceph_mon),
    case("sync::after_an_election", ALL_RELEASES, sync::after_an_election),
    case("kernel::maps_and_mounts", ALL_RELEASES, kernel::maps_and_mounts),
    case("rook::there_and_back", &[20], rook::there_and_back),
    case("cephadm::there_and_back", &[18, 20], cephadm::there_and_back),
    case("releases::one_older", &[18, 20], releases::one_older),
    case("osds::keep_data", ALL_RELEASES, osds::keep_data),
    case("pools::change_under_load", ALL_RELEASES, pools::change_under_load),
    case("pools::hold_images", ALL_RELEASES, pools::hold_images),
    case("filesystems::keep_files", ALL_RELEASES, filesystems::keep_files),
    case("filesystems::come_from_ceph_mon", ALL_RELEASES, filesystems::come_from_ceph_mon),
    case("managers::scale_and_balance", ALL_RELEASES, managers::scale_and_balance),
    case("managers::stay_active", ALL_RELEASES, managers::stay_active),
    case("osds::down_at_the_first_report", ALL_RELEASES, osds::down_at_the_first_report),
    case("backup::resumes_when_no_osd_is_ahead", ALL_RELEASES, backup::resumes_when_no_osd_is_ahead),
    case("preview::predicts_mappings", ALL_RELEASES, preview::predicts_mappings),
    case("preview::predicts_stretch_mode", ALL_RELEASES, preview::predicts_stretch_mode),
    case("preview::undoes_a_wrong_rule", ALL_RELEASES, preview::undoes_a_wrong_rule),
    case("osds::on_bluestore", ALL_RELEASES, osds::on_bluestore),
    case("maps::groups_in_a_queue", &[16, 18], maps::groups_in_a_queue),
    case("maps::pruned_and_trimmed", ALL_RELEASES, maps::pruned_and_trimmed),
    case("differ::live_regressions", ALL_RELEASES, differ::live_regressions),
    case("differ::sample", ALL_RELEASES, differ::sample),
    case("differ::regressions", ALL_RELEASES, differ::regressions),
    case("succession::peons_apply_incrementals", ALL_RELEASES, succession::peons_apply_incrementals),
    case("succession::trims_leave_full_copies", ALL_RELEASES, succession::trims_leave_full_copies),
    case("peon::survives_the_leader", ALL_RELEASES, peon::survives_the_leader),
    case("peon::catches_up", ALL_RELEASES, peon::catches_up),
    case("peon::votes_and_forwards", ALL_RELEASES, peon::votes_and_forwards),
    case("ranks::ceph_mon_returns_after_a_change", ALL_RELEASES, ranks::ceph_mon_returns_after_a_change),
    case("join::waits_outside_the_monmap", ALL_RELEASES, join::waits_outside_the_monmap),
    case("store::ceph_mon_takes_over", ALL_RELEASES, store::ceph_mon_takes_over),
    case("store::created_by_ceph_mon", ALL_RELEASES, store::created_by_ceph_mon),
    case("store::read_by_ceph_tools", ALL_RELEASES, store::read_by_ceph_tools),
    case("shapes::json", ALL_RELEASES, shapes::json),
    case("shapes::xml", ALL_RELEASES, shapes::xml),
    case("shapes::of_one_monitor", ALL_RELEASES, shapes::of_one_monitor),
    case("cli::the_command", ALL_RELEASES, cli::the_command),
    case("cli::membership", ALL_RELEASES, cli::membership),
    case("cli::tell_ping_daemon", ALL_RELEASES, cli::tell_ping_daemon),
    case("takeover::is_checked", ALL_RELEASES, takeover::is_checked),
    case("options::survive_a_takeover", ALL_RELEASES, options::survive_a_takeover),
    case("watch::log_lines", ALL_RELEASES, watch::log_lines),
    case("modes::crc_and_secure", ALL_RELEASES, modes::crc_and_secure),
    case("msgr1::serves_librados", ALL_RELEASES, msgr1::serves_librados),
    case("msgr1::reaches_a_manager", ALL_RELEASES, msgr1::reaches_a_manager),
    case("modes::key_types", &[20], modes::key_types),
    case("rust_client::commands", &[16, 18], rust_client::commands),
    case("access::caps_are_enforced", ALL_RELEASES, access::caps_are_enforced),
    case("access::caps_match_ceph_mon", ALL_RELEASES, access::caps_match_ceph_mon),
    case("access::wrong_key_and_fsid", ALL_RELEASES, access::wrong_key_and_fsid),
    case("power::cut_of_all", ONE_RELEASE, power::cut_of_all),
    case("refusals::configuration", ONE_RELEASE, refusals::configuration),
    case("refusals::monitor_of_another_cluster", ALL_RELEASES, refusals::monitor_of_another_cluster),
    case("refusals::damaged_store", ONE_RELEASE, refusals::damaged_store),
    case("refusals::disk", ONE_RELEASE, refusals::disk),
    alone("power::leader_killed", ONE_RELEASE, power::leader_killed),
    alone("hostile::random_bytes", ONE_RELEASE, hostile::random_bytes),
    alone("hostile::half_open", ONE_RELEASE, hostile::half_open),
];

const fn case(name: &'static str, releases: &'static [u8], run: fn(&World) -> Result<()>) -> Case {
    Case { name, releases, alone: false, run }
}

/// Defines a case that runs alone, because it measures time or memory, or checks for spurious elections.
const fn alone(name: &'static str, releases: &'static [u8], run: fn(&World) -> Result<()>) -> Case {
    Case { name, releases, alone: true, run }
}

/// Three moncluster monitors.
pub(crate) const MONCLUSTER_TRIO: &[(&str, Kind)] =
    &[("a", Kind::Moncluster), ("b", Kind::Moncluster), ("c", Kind::Moncluster)];
/// Three ceph-mon daemons.
pub(crate) const CEPH_MON_TRIO: &[(&str, Kind)] =
    &[("a", Kind::CephMon), ("b", Kind::CephMon), ("c", Kind::CephMon)];

/// Returns a plan with the release's default key type.
pub(crate) fn plan<'a>(mons: &'a [(&'a str, Kind)], ceph_root: &CephRoot) -> Plan<'a> {
    Plan { mons, key_type: if ceph_root.release >= 20 { "aes256k" } else { "aes" }, settings: "" }
}

/// Starts three moncluster monitors and waits for their quorum.
fn trio(world: &World) -> Result<Cluster> {
    Cluster::up(&world.binary, &world.ceph_root, world.keep, plan(MONCLUSTER_TRIO, &world.ceph_root))
}

/// Starts a moncluster trio and a ceph-mon trio. ceph-mon's election is slow, so both start concurrently.
fn both_trios(world: &World) -> Result<(Cluster, Cluster)> {
    let ceph_mon =
        Cluster::launch(&world.binary, &world.ceph_root, world.keep, plan(CEPH_MON_TRIO, &world.ceph_root))?;
    let moncluster = trio(world)?;
    ceph_mon.wait_for_quorum(&["a", "b", "c"])?;
    Ok((moncluster, ceph_mon))
}

/// Sends the same commands to both clusters and returns their replies.
fn run_on_both(
    moncluster: &Cluster,
    ceph_mon: &Cluster,
    commands: &[Value],
) -> Result<(Vec<CommandReply>, Vec<CommandReply>)> {
    std::thread::scope(|scope| {
        let ceph_mon = scope.spawn(|| ceph_mon.rados(commands));
        let moncluster = moncluster.rados(commands)?;
        Ok((
            moncluster,
            ceph_mon.join().map_err(|_| anyhow::anyhow!("the thread that queries ceph-mon panicked"))??,
        ))
    })
}
