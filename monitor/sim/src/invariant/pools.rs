//! A pool is created once, however often the command arrives, and counts as created only when OSDs have created all
//! of its PGs.

use std::collections::{BTreeMap, BTreeSet};

use mon_core::event::ClientInfo;
use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{PgId, PoolId};
use mon_types::message::Message;

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Pools {
    /// All pools that ever existed. The administrator never reuses a name.
    by_name: BTreeMap<String, PoolId>,
    created: BTreeSet<PgId>,
}

impl Invariant for Pools {
    fn name(&self) -> &'static str {
        "pools"
    }

    fn daemon_sent(&mut self, _: &ClientInfo, message: &Message) {
        if let Message::OsdPgCreated(created) = message {
            self.created.insert(created.pg);
        }
    }

    fn chosen(&mut self, _: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        let Some(map) = chosen.daemon_maps.osdmap() else { return Ok(()) };
        for (id, pool) in map.pools.iter() {
            let name = map.pool_name_or_empty(*id);
            if let Some(first) = self.by_name.insert(name.clone(), *id).filter(|first| first != id) {
                return Err(format!("pool {name} was created as {first}, and again as {id}"));
            }
            let missing =
                (0..pool.pg_num).map(|seed| PgId::new(*id, seed)).find(|pg| !self.created.contains(pg));
            if let Some(pg) = missing.filter(|_| !pool.flags.contains(PoolFlags::CREATING)) {
                return Err(format!("pool {name} counts as created, but no OSD has created {pg}"));
            }
        }
        Ok(())
    }
}
