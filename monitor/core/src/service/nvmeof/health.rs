//! The health checks of NVMe-oF gateways.

use mon_options::opt;
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::nvmeof::Availability;

use super::current;
use crate::service::Round;

pub(super) fn checks(round: &Round<'_>) -> HealthCheckMap {
    let grace = round.option(opt::MON_NVMEOFGW_DELETE_GRACE);
    let (mut single, mut down, mut deleting) = (Vec::new(), Vec::new(), Vec::new());
    for (key, group) in &current(round).groups {
        if group.gateways.len() == 1 {
            single.push(format!("NVMeoF Gateway Group '{}' has 1 gateway.", key.name));
        }
        for (id, gateway) in &group.gateways {
            let deleted_at = round.live.nvmeof.groups.get(key).and_then(|group| group.get(id)?.deleted_at);
            match gateway.availability {
                Availability::Unavailable => down.push(format!("NVMeoF Gateway '{id}' is unavailable.")),
                Availability::Deleting if deleted_at.is_some_and(|at| round.now.mono - at > grace) => {
                    deleting.push(format!("NVMeoF Gateway '{id}' is in deleting state."));
                }
                Availability::Created | Availability::Available | Availability::Deleting => {}
            }
        }
    }
    let mut checks = HealthCheckMap::default();
    for (code, detail, summary) in [
        ("NVMEOF_SINGLE_GATEWAY", single, "group(s) have only 1 nvmeof gateway; add another for failover"),
        ("NVMEOF_GATEWAY_DOWN", down, "gateway(s) are in unavailable state; restart or redeploy them"),
        (
            "NVMEOF_GATEWAY_DELETING",
            deleting,
            "gateway(s) are in deleting state; namespaces still use their ANA groups",
        ),
    ] {
        if !detail.is_empty() {
            let check = checks.add(code, Severity::Warning, format!("{} {summary}", detail.len()));
            (check.count, check.detail) = (detail.len() as i64, detail);
        }
    }
    checks
}
