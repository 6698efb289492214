//! The list of interop test cases.

mod access;
mod backup;
mod cephadm;
mod cli;
mod filesystems;
mod hostile;
mod kernel;
mod leader;
mod managers;
mod maps;
mod migration;
mod mixed;
mod modes;
mod msgr1;
mod options;
mod osds;
mod peon;
mod pools;
mod power;
mod ranks;
mod refusals;
mod releases;
mod rook;
mod rust_client;
mod shapes;
mod store;
mod sync;
mod takeover;
mod ui;
mod upgrade;
mod watch;

use anyhow::Result;
use serde_json::Value;

use crate::cluster::{Answer, Cluster, Kind, Plan};
use crate::differ;
use crate::runner::{Case, World};
use crate::stock::Stock;

const EACH: &[u8] = &[16, 18, 20];
/// For cases that do not depend on the client's release.
const ONE: &[u8] = &[18];

/// All cases, the slowest first.
pub(crate) const ALL: &[Case] = &[
    case("cli::exit_codes", EACH, cli::exit_codes),
    always("leader::changes_membership", EACH, leader::changes_membership),
    always("leader::dies_and_returns", EACH, leader::dies_and_returns),
    always("leader::serves_stock_peons", EACH, leader::serves_stock_peons),
    always("leader::waits_for_old_leases", EACH, leader::waits_for_old_leases),
    case("migration::there_and_back", EACH, migration::there_and_back),
    always("sync::ours_from_stock", EACH, sync::ours_from_stock),
    always("sync::stock_from_ours", EACH, sync::stock_from_ours),
    case("kernel::maps_and_mounts", EACH, kernel::maps_and_mounts),
    case("rook::there_and_back", &[20], rook::there_and_back),
    case("cephadm::there_and_back", &[18, 20], cephadm::there_and_back),
    case("releases::one_older", &[18, 20], releases::one_older),
    case("osds::keep_data", EACH, osds::keep_data),
    case("pools::change_under_load", EACH, pools::change_under_load),
    case("pools::hold_images", EACH, pools::hold_images),
    case("filesystems::keep_files", EACH, filesystems::keep_files),
    case("filesystems::come_from_stock", EACH, filesystems::come_from_stock),
    case("managers::scale_and_balance", EACH, managers::scale_and_balance),
    case("managers::stay_active", EACH, managers::stay_active),
    case("osds::down_at_the_first_report", EACH, osds::down_at_the_first_report),
    case("backup::resumes_when_no_osd_is_ahead", EACH, backup::resumes_when_no_osd_is_ahead),
    case("osds::on_bluestore", EACH, osds::on_bluestore),
    case("maps::groups_in_a_queue", &[16, 18], maps::groups_in_a_queue),
    case("maps::pruned_and_trimmed", EACH, maps::pruned_and_trimmed),
    case("differ::live_regressions", EACH, differ::live_regressions),
    case("differ::sample", EACH, differ::sample),
    case("differ::regressions", EACH, differ::regressions),
    case("peon::survives_the_leader", EACH, peon::survives_the_leader),
    case("peon::catches_up", EACH, peon::catches_up),
    case("peon::votes_and_forwards", EACH, peon::votes_and_forwards),
    case("ranks::stock_returns_after_a_change", EACH, ranks::stock_returns_after_a_change),
    case("store::stock_takes_over_ours", EACH, store::stock_takes_over_ours),
    case("store::stock_mkfs_runs_under_ours", EACH, store::stock_mkfs_runs_under_ours),
    case("store::tools_read_ours", EACH, store::tools_read_ours),
    case("shapes::json", EACH, shapes::json),
    case("shapes::xml", EACH, shapes::xml),
    case("shapes::of_one_monitor", EACH, shapes::of_one_monitor),
    case("cli::the_command", EACH, cli::the_command),
    case("cli::membership", EACH, cli::membership),
    case("cli::tell_ping_daemon", EACH, cli::tell_ping_daemon),
    case("takeover::is_checked", EACH, takeover::is_checked),
    case("options::survive_a_takeover", EACH, options::survive_a_takeover),
    case("watch::log_lines", EACH, watch::log_lines),
    case("modes::crc_and_secure", EACH, modes::crc_and_secure),
    case("msgr1::serves_librados", EACH, msgr1::serves_librados),
    case("modes::key_types", &[20], modes::key_types),
    case("rust_client::commands", &[16, 18], rust_client::commands),
    case("access::caps_are_enforced", EACH, access::caps_are_enforced),
    case("access::caps_match_stock", EACH, access::caps_match_stock),
    case("access::wrong_key_and_fsid", EACH, access::wrong_key_and_fsid),
    case("power::cut_of_all", ONE, power::cut_of_all),
    case("refusals::configuration", ONE, refusals::configuration),
    case("refusals::monitor_of_another_cluster", EACH, refusals::monitor_of_another_cluster),
    case("refusals::damaged_store", ONE, refusals::damaged_store),
    case("refusals::disk", ONE, refusals::disk),
    alone("power::leader_killed", ONE, power::leader_killed),
    alone("hostile::random_bytes", ONE, hostile::random_bytes),
    alone("hostile::half_open", ONE, hostile::half_open),
];

/// Too long for the gate: these run only without a rotation.
pub(crate) const LONG: &[Case] = &[
    case("backup::restores_with_osds", EACH, backup::restores_with_osds),
    case("backup::to_s3", ONE, backup::to_s3),
    alone("ui::follows_the_leader", ONE, ui::follows_the_leader),
    case("upgrade::across_releases", &[16], upgrade::across_releases),
    case("upgrade::from_previous_version", EACH, upgrade::from_previous_version),
];

const fn case(name: &'static str, releases: &'static [u8], run: fn(&World) -> Result<()>) -> Case {
    Case { name, releases, always: false, alone: false, run }
}

/// Defines a case that runs against every release in every rotation. For mixed quorums of moncluster and ceph-mon
/// under load and faults, where releases differ the most.
const fn always(name: &'static str, releases: &'static [u8], run: fn(&World) -> Result<()>) -> Case {
    Case { name, releases, always: true, alone: false, run }
}

/// Defines a case that runs alone, because it measures time or memory, or checks for spurious elections.
const fn alone(name: &'static str, releases: &'static [u8], run: fn(&World) -> Result<()>) -> Case {
    Case { name, releases, always: false, alone: true, run }
}

/// Three moncluster monitors.
pub(crate) const OURS: &[(&str, Kind)] = &[("a", Kind::Ours), ("b", Kind::Ours), ("c", Kind::Ours)];
/// Three ceph-mon daemons.
pub(crate) const STOCK: &[(&str, Kind)] = &[("a", Kind::Stock), ("b", Kind::Stock), ("c", Kind::Stock)];

/// Returns a plan with the release's default key type.
pub(crate) fn plan<'a>(mons: &'a [(&'a str, Kind)], stock: &Stock) -> Plan<'a> {
    Plan { mons, key_type: if stock.release >= 20 { "aes256k" } else { "aes" }, settings: "" }
}

/// Starts three moncluster monitors and waits for their quorum.
fn trio(world: &World) -> Result<Cluster> {
    Cluster::up(&world.binary, &world.stock, world.keep, plan(OURS, &world.stock))
}

/// Starts a moncluster trio and a ceph-mon trio. ceph-mon's election is slow, so both start concurrently.
fn both_trios(world: &World) -> Result<(Cluster, Cluster)> {
    let ceph_mon = Cluster::begin(&world.binary, &world.stock, world.keep, plan(STOCK, &world.stock))?;
    let moncluster = trio(world)?;
    ceph_mon.wait_for_quorum(&["a", "b", "c"])?;
    Ok((moncluster, ceph_mon))
}

/// Sends the same commands to both clusters and returns their replies.
fn ask_both(moncluster: &Cluster, ceph_mon: &Cluster, commands: &[Value]) -> Result<(Vec<Answer>, Vec<Answer>)> {
    std::thread::scope(|scope| {
        let ceph_mon = scope.spawn(|| ceph_mon.rados(commands));
        let moncluster = moncluster.rados(commands)?;
        Ok((moncluster, ceph_mon.join().map_err(|_| anyhow::anyhow!("the thread that queries ceph-mon panicked"))??))
    })
}
