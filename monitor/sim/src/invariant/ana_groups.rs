//! No ANA group is served by two NVMe-oF gateways. A failed gateway may still run and write, so it must be blocklisted by
//! the time that another gets its ANA group.

use mon_types::nvmeof::{Availability, Gateway};

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct AnaGroups;

impl Invariant for AnaGroups {
    fn name(&self) -> &'static str {
        "ANA groups"
    }

    fn chosen(&mut self, committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        let (before, after) = (&committed.daemon_maps, &chosen.daemon_maps);
        let Some((old, new)) = before.gateways.as_ref().zip(after.gateways.as_ref()) else { return Ok(()) };
        let is_blocked = |client: &str| {
            let map = after.osdmap().or_else(|| before.osdmap());
            map.zip(client.parse().ok()).is_some_and(|(map, addr)| map.blocklisted_until(&addr).is_some())
        };
        for (key, group) in &new.groups {
            for (id, owner) in &group.gateways {
                let serves = |gateway: &&Gateway| gateway.state(owner.own).is_optimized();
                let (count, number) = (group.gateways.values().filter(serves).count(), owner.own.number());
                if count > 1 {
                    return Err(format!("ANA group {number} has {count} gateways in epoch {}", new.epoch));
                }
                let known = old.groups.get(key).and_then(|group| group.gateways.get(id));
                let was_served = known.is_some_and(|known| serves(&known));
                let has_moved = was_served && count == 1 && owner.availability == Availability::Unavailable;
                if has_moved
                    && !known.into_iter().flat_map(Gateway::namespaces).all(|it| is_blocked(&it.client))
                {
                    return Err(format!(
                        "{id} loses ANA group {number} in epoch {}, and is not blocklisted",
                        new.epoch
                    ));
                }
            }
        }
        Ok(())
    }
}
