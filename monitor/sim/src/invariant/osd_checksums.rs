//! An OSD map epoch has one checksum: in the stored map, in its incremental, in the map that an OSD builds from the
//! incremental, and in every monitor's memory. An OSD that finds a mismatch requests full maps from then on.

use std::collections::BTreeMap;

use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::Decode;
use mon_types::id::MapEpoch;

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct OsdChecksums {
    committed: BTreeMap<MapEpoch, u32>,
    /// The epoch that was last compared at each machine.
    compared: BTreeMap<usize, MapEpoch>,
}

impl Invariant for OsdChecksums {
    fn name(&self) -> &'static str {
        "osdmap checksums"
    }

    fn chosen(&mut self, committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        for (epoch, stored) in &chosen.daemon_maps.osd {
            let step = Incremental::from_bytes(&stored.incremental).map_err(|error| error.to_string())?;
            let before = committed.daemon_maps.osdmap().cloned().unwrap_or_default();
            let made = before
                .apply(&step)
                .map_err(|error| format!("the incremental for osdmap {epoch}: {error}"))?;
            if step.full_crc != stored.checksum || checksum(&made) != Some(stored.checksum) {
                return Err(format!(
                    "the incremental for osdmap {epoch} does not lead to the map that is stored"
                ));
            }
            self.committed.insert(*epoch, stored.checksum);
        }
        Ok(())
    }

    fn started(&mut self, at: &Subject<'_>) -> CheckResult {
        self.compared.remove(&at.node);
        Ok(())
    }

    fn after_event(&mut self, at: &Subject<'_>) -> CheckResult {
        let Some(map) = at.services.map(|services| services.osdmap()) else { return Ok(()) };
        let is_new = map.epoch > MapEpoch(0) && self.compared.insert(at.node, map.epoch) != Some(map.epoch);
        match is_new && checksum(map) != self.committed.get(&map.epoch).copied() {
            true => Err(format!("uses an osdmap {} that is not the committed one", map.epoch)),
            false => Ok(()),
        }
    }
}

fn checksum(map: &OsdMap) -> Option<u32> {
    OsdMap::full_crc(&map.to_bytes_for(map.encode_features()))
}
