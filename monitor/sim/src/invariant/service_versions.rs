//! A value advances a service by at most one version, and contains that version: the changes of a round are either
//! entirely in one value or in none.

use super::committed_log::{CommittedLog, CommittedValue, SERVICES};
use super::{CheckResult, Invariant};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct ServiceVersions;

impl Invariant for ServiceVersions {
    fn name(&self) -> &'static str {
        "service versions"
    }

    fn chosen(&mut self, committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        let value = chosen.version;
        for service in SERVICES {
            let before = committed.services.get(service).copied().unwrap_or(0);
            let after = chosen.services.get(service).copied().unwrap_or(before);
            if after != before && after != before + 1 {
                return Err(format!("value {value} takes {service} from version {before} to {after}"));
            }
            let carried: Vec<u64> = match service {
                "kv" => chosen.kv.iter().map(|(version, _)| *version).collect(),
                "logm" => chosen.log.iter().map(|(version, _)| *version).collect(),
                "monmap" => chosen.maps.iter().map(|map| map.epoch.0.into()).collect(),
                "osdmap" => chosen.daemon_maps.osd.values().map(|stored| stored.map.epoch.0.into()).collect(),
                "mdsmap" => chosen.daemon_maps.fs.values().map(|map| map.epoch.0.into()).collect(),
                "mgr" => chosen.daemon_maps.mgr.iter().map(|map| map.epoch.0.into()).collect(),
                "nvmeofgw" => chosen.daemon_maps.gateways.iter().map(|map| map.epoch.0.into()).collect(),
                _ => continue,
            };
            let due: Vec<u64> = if after == before { Vec::new() } else { vec![after] };
            if carried != due {
                return Err(format!("value {value} carries {service} {carried:?}, but says {after}"));
            }
        }
        let in_delta: Vec<&String> = chosen.kv.iter().flat_map(|(_, delta)| delta.keys()).collect();
        if in_delta.len() != chosen.touched.len() || in_delta.iter().any(|key| !chosen.touched.contains(*key))
        {
            return Err(format!(
                "value {value} changes {:?}, but its delta has {in_delta:?}",
                chosen.touched
            ));
        }
        Ok(())
    }
}
