//! The manager map for librados before Nautilus, which subscribes to it when it connects.
//!
//! ```text
//! ENCODE(5,1){ u32 epoch | addr active | u64 gid | u8 available | string name | map<u64 gid, StandbyInfo>
//!              | set<string> modules | set<string> available modules | map<string, string> services | list<ModuleInfo> }
//! ```

use std::collections::BTreeSet;

use bytes::Bytes;

use super::MgrMap;
use crate::encode::{Encode, envelope};
use crate::features::Features;

impl MgrMap {
    /// Returns the legacy encoding for a client that cannot decode the current one, or `None` for other clients.
    #[must_use]
    pub fn to_legacy_bytes_for(&self, reader: Features) -> Option<Bytes> {
        if reader.contains(Features::SERVER_NAUTILUS) {
            return None;
        }
        let mut out = Vec::new();
        envelope(&mut out, 5, 1, |out| {
            self.epoch.encode(out);
            self.active_addrs.encode_single_for(reader, out);
            self.active_gid.encode(out);
            self.available.encode(out);
            self.active_name.encode(out);
            self.standbys.encode(out);
            self.modules.encode(out);
            self.available_modules.iter().map(|module| &module.name).collect::<BTreeSet<_>>().encode(out);
            self.services.encode(out);
            self.available_modules.encode(out);
        });
        Some(out.into())
    }
}
