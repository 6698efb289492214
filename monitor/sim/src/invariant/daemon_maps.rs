//! The OSD maps, mgrmaps, FS maps and gateway maps in committed values, decoded from their bytes.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_osdmap::OsdMap;
use mon_types::encode::{Decode, DecodeError};
use mon_types::fsmap::FsMap;
use mon_types::id::MapEpoch;
use mon_types::mgrmap::MgrMap;
use mon_types::nvmeof::GatewayMap;

/// The maps of one value, or of all values so far, keyed by the epoch under which they are stored.
#[derive(Debug, Default)]
pub struct DaemonMaps {
    pub osd: BTreeMap<MapEpoch, StoredOsdMap>,
    pub fs: BTreeMap<MapEpoch, FsMap>,
    /// The newest mgrmap.
    pub mgr: Option<MgrMap>,
    /// The newest map of the NVMe-oF gateways.
    pub gateways: Option<GatewayMap>,
}

/// One epoch of the OSD map.
#[derive(Debug, Default)]
pub struct StoredOsdMap {
    pub map: OsdMap,
    /// CRC of the encoded full map.
    pub checksum: u32,
    /// The encoded incremental from the previous epoch.
    pub incremental: Bytes,
}

impl DaemonMaps {
    /// Returns the newest OSD map.
    #[must_use]
    pub fn osdmap(&self) -> Option<&OsdMap> {
        self.osd.values().next_back().map(|stored| &stored.map)
    }

    /// Returns the newest FS map.
    #[must_use]
    pub fn fsmap(&self) -> Option<&FsMap> {
        self.fs.values().next_back()
    }

    /// Reads a key that a value writes, if it holds one of these maps.
    pub(super) fn read_put(&mut self, prefix: &str, key: &str, value: &Bytes) -> Result<(), DecodeError> {
        let full = key.strip_prefix("full_");
        let Ok(epoch) = full.unwrap_or(key).parse().map(MapEpoch) else { return Ok(()) };
        match (prefix, full) {
            ("osdmap", None) => self.osd.entry(epoch).or_default().incremental = value.clone(),
            // A full map without its incremental is an old one that trimming rewrites.
            ("osdmap", Some(_)) => {
                if let Some(stored) = self.osd.get_mut(&epoch) {
                    stored.map = OsdMap::from_bytes(value)?;
                    stored.checksum = OsdMap::full_crc(value).unwrap_or_default();
                }
            }
            ("mdsmap", None) => _ = self.fs.insert(epoch, FsMap::from_bytes(value)?),
            ("mgr", None) => self.mgr = Some(MgrMap::from_bytes(value)?),
            ("nvmeofgw", None) => self.gateways = Some(GatewayMap::from_bytes(value)?),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn add(&mut self, newer: Self) {
        self.osd.extend(newer.osd);
        self.fs.extend(newer.fs);
        self.mgr = newer.mgr.or_else(|| self.mgr.take());
        self.gateways = newer.gateways.or_else(|| self.gateways.take());
    }
}
