//! The scenarios. In each, clients continuously write and read, and their history is checked at the end.

mod api;
mod backup;
mod bare;
mod change;
mod csi;
mod drain;
mod identity;
mod install;
mod killed;
mod lost;
mod mistakes;
mod neighbours;
mod node;
mod operator;
mod outage;
mod outside;
mod partition;
mod pod;
mod scale;
mod shortage;
mod storage;
mod upgrade;

use crate::runner::Run;

/// A scenario.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scenario {
    /// The name that filters match.
    pub(crate) name: &'static str,
    /// The test function.
    pub(crate) run: Run,
    /// Whether it kills, partitions or drains nodes.
    pub(crate) needs_nodes: bool,
    /// The number of nodes of its lab.
    pub(crate) nodes: usize,
    /// Whether no other scenario may have used its lab.
    pub(crate) needs_new_lab: bool,
    /// Whether it runs the `ceph` CLI.
    pub(crate) needs_ceph_cli: bool,
    /// Whether it runs Ceph daemons of the sample's release.
    pub(crate) needs_ceph_image: bool,
    /// Whether it needs IPv6 beside IPv4.
    pub(crate) needs_dual_stack: bool,
    /// Whether it runs ceph-csi.
    pub(crate) needs_csi_images: bool,
}

const fn on_nodes(name: &'static str, run: Run) -> Scenario {
    Scenario {
        name,
        run,
        needs_nodes: true,
        nodes: crate::NODES,
        needs_new_lab: false,
        needs_ceph_cli: false,
        needs_ceph_image: false,
        needs_dual_stack: false,
        needs_csi_images: false,
    }
}

const fn with_storage(name: &'static str, run: Run) -> Scenario {
    Scenario { needs_ceph_image: true, ..on_nodes(name, run) }
}

const fn on_three_nodes(name: &'static str, run: Run) -> Scenario {
    Scenario { nodes: 3, ..on_nodes(name, run) }
}

const fn on_bare_disks(name: &'static str, run: Run) -> Scenario {
    Scenario { needs_ceph_image: true, needs_new_lab: true, ..on_three_nodes(name, run) }
}

/// All scenarios. The first ones install what the others use, and the last one on five nodes uninstalls it. `make soak`
/// runs each, and CI those that `xtask/src/system.rs` lists.
pub(crate) const ALL: &[Scenario] = &[
    on_nodes("lab::a_node_dies_and_returns", node::dies_and_returns),
    on_nodes("api::good_and_bad_objects", api::good_and_bad_objects),
    Scenario {
        needs_ceph_cli: true,
        ..on_nodes("install::chart_sample_and_ceph_s", install::chart_sample_and_ceph_s)
    },
    on_nodes("pod::peon_deleted", pod::peon_deleted),
    on_nodes("pod::leader_deleted", pod::leader_deleted),
    on_nodes("pod::container_killed", pod::container_killed),
    on_nodes("scale::three_five_three", scale::three_five_three),
    on_nodes("scale::from_one", scale::from_one),
    on_nodes("node::deleted", node::deleted),
    on_nodes("node::dead", node::dead),
    on_nodes("node::disk_wiped", node::disk_wiped),
    on_nodes("drain::every_node", drain::every_node),
    on_nodes("change::rolled", change::rolled),
    on_nodes("partition::member", partition::member),
    on_nodes("partition::operator", partition::operator),
    on_nodes("operator::footprint", operator::footprint),
    on_nodes("operator::down_for_a_healing", operator::down_for_a_healing),
    on_nodes("killed::during_scaling", killed::scaling),
    on_nodes("killed::during_deaths_of_pods", killed::deaths_of_pods),
    on_nodes("killed::during_a_replacement", killed::a_replacement),
    on_nodes("killed::during_the_death_of_a_node", killed::the_death_of_a_node),
    on_nodes("killed::during_the_loss_of_a_disk", killed::the_loss_of_a_disk),
    on_nodes("killed::during_a_partition", killed::a_partition),
    on_nodes("killed::during_a_drain", killed::a_drain),
    on_nodes("killed::during_a_change", killed::a_change),
    on_nodes("lost::two_of_three", lost::two_of_three),
    on_nodes("lost::two_for_good", lost::two_for_good),
    Scenario { needs_ceph_cli: true, ..on_nodes("lost::the_addresses", lost::the_addresses) },
    on_nodes("lost::under_default_deny", storage::denied::monitors_alone),
    on_nodes("neighbours::names_are_taken", neighbours::names_are_taken),
    on_nodes("neighbours::nothing_is_pruned", neighbours::nothing_is_pruned),
    on_nodes("neighbours::services_come_back_elsewhere", neighbours::services_come_back_elsewhere),
    Scenario { needs_ceph_cli: true, ..on_nodes("outside::load_balancers", outside::load_balancers) },
    Scenario {
        needs_ceph_cli: true,
        ..on_nodes("upgrade::msgr1_release_and_key", upgrade::msgr1_release_and_key)
    },
    on_nodes("mistakes::service_deleted", mistakes::service_deleted),
    on_nodes("mistakes::claims_deleted", mistakes::claims_deleted),
    on_nodes("mistakes::store_in_memory", mistakes::store_in_memory),
    on_nodes("mistakes::label_removed", mistakes::label_removed),
    on_nodes("mistakes::operator_deleted_first", mistakes::operator_deleted_first),
    on_nodes("outage::everything_returns", outage::everything_returns),
    on_nodes("outage::every_store_lost", outage::every_store_lost),
    Scenario {
        needs_ceph_cli: true,
        ..on_nodes("backup::restores_with_an_osd", backup::restores_with_an_osd)
    },
    on_nodes("outage::drain_beside_a_dead_node", outage::drain_beside_a_dead_node),
    on_nodes("shortage::one_spare_volume", shortage::one_spare_volume),
    on_nodes("shortage::volumes_on_one_node", shortage::volumes_on_one_node),
    on_nodes("shortage::quota", shortage::quota),
    on_nodes("shortage::memory", shortage::memory),
    on_nodes("scale::beside_kept_claims", scale::beside_kept_claims),
    Scenario { needs_dual_stack: true, ..on_nodes("outside::both_families", outside::both_families) },
    on_nodes("identity::deleted_and_adopted", identity::deleted_and_adopted),
    on_nodes("identity::deleted_for_good", identity::deleted_for_good),
    with_storage("storage::node_dies", storage::nodes::node_dies),
    with_storage("storage::node_fenced", storage::nodes::node_dies_and_is_fenced),
    with_storage("storage::every_node_drained", storage::nodes::every_node_drained),
    with_storage("storage::files_lost", storage::volumes::files_lost),
    with_storage("storage::typos", storage::changes::typos),
    with_storage("storage::deleted_and_recreated", storage::changes::deleted_and_recreated),
    with_storage("storage::hibernation", storage::changes::hibernation),
    with_storage("storage::restored_on_one_node", storage::restore::on_one_node),
    with_storage("storage::portable_nodes_replaced", storage::portable::nodes_replaced),
    with_storage("storage::portable_full_cluster_grows", storage::portable::full_cluster_grows),
    with_storage("storage::portable_crash_and_maintenance", storage::day_two::crash_and_maintenance),
    with_storage("storage::portable_osd_pvcs_deleted", storage::day_two::osd_pvcs_deleted),
    with_storage("storage::portable_deletion_guard", storage::day_two::deletion_guard),
    with_storage("storage::portable_namespace_deleted", storage::restore::namespace_deleted),
    with_storage("storage::cloud_zonal_volumes", storage::portable::zonal),
    with_storage("storage::cloud_previous_release", storage::previous::upgrade),
    Scenario {
        needs_ceph_cli: true,
        ..with_storage("storage::cloud_surroundings", storage::surroundings::fit)
    },
    with_storage("storage::block_mode", storage::volumes::block_mode),
    Scenario {
        needs_ceph_cli: true,
        ..with_storage("storage::upgrade_with_operator_killed", storage::upgrade::with_operator_killed)
    },
    on_nodes("install::beside_another_driver", csi::beside_another_driver),
    Scenario { needs_csi_images: true, ..with_storage("csi::from_bare_disks", csi::from_bare_disks) },
    on_nodes("install::twice", install::twice),
    on_nodes("install::upgrade_and_uninstall", install::upgrade_and_uninstall),
    Scenario { needs_ceph_cli: true, ..on_three_nodes("bare::chart_and_ceph_s", bare::chart_and_ceph_s) },
    on_three_nodes("bare::store_lost", bare::store_lost),
    on_three_nodes("bare::directories_deleted", bare::directories_deleted),
    on_three_nodes("bare::six_replacements", bare::six_replacements),
    on_bare_disks("bare::previous_release", bare::previous::upgrade),
    on_bare_disks("bare::year", bare::year::year),
];
