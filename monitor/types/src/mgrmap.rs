//! The manager map: the active manager, the standbys, and their modules.
//!
//! ```text
//! MgrMap:       ENCODE(12 | 13 | 14, 6){ u32 epoch | addrvec active | u64 gid | u8 available | string name
//!               | map<u64 gid, StandbyInfo> | set<string> modules | map<string, string> services | list<ModuleInfo>
//!               | utime active_change | map<u32 release, set<string>> always_on | u64 features
//!               | u32 last_failure_osd_epoch | list<addrvec> clients | list<string> their names
//!               | v13: u64 flags | v14: set<string> force_disabled }
//! StandbyInfo:  ENCODE(4,1){ u64 gid | string name | set<string> modules | list<ModuleInfo> | u64 features }
//! ModuleInfo:   ENCODE(2,1){ string name | u8 can_run | string error | map<string, ModuleOption> }
//! ModuleOption: ENCODE(1,1){ string name | u8 type | u8 level | u32 flags | string default, min, max
//!               | set<string> allowed | string desc, long_desc | set<string> tags, see_also }
//! ```

use std::collections::{BTreeMap, BTreeSet};

use crate::addr::AddrVec;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::id::MapEpoch;
use crate::tail::Tail;
use crate::time::UTime;

mod legacy;

/// The manager map. The newest fields are present only from the release that introduced them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MgrMap {
    pub epoch: MapEpoch,
    /// The active manager's addresses, once it listens.
    pub active_addrs: AddrVec,
    /// The active manager's global ID, which is unique to each process. 0 if no manager is active.
    pub active_gid: u64,
    /// Whether the active manager is fully started.
    pub available: bool,
    pub active_name: String,
    /// The standby managers, by global ID.
    pub standbys: BTreeMap<u64, Standby>,
    /// The enabled modules.
    pub modules: BTreeSet<String>,
    /// The URLs that modules serve, by module name.
    pub services: BTreeMap<String, String>,
    /// The modules that the active manager has.
    pub available_modules: Vec<ModuleInfo>,
    /// The time at which the active manager last changed.
    pub active_change: UTime,
    /// The always-on modules, by release.
    pub always_on: BTreeMap<u32, BTreeSet<String>>,
    /// The active manager's features.
    pub active_features: u64,
    /// The OSD map epoch in which the last failed active manager was blocklisted.
    pub last_failure_osd_epoch: u32,
    /// The RADOS clients inside the active manager, which are blocklisted with it: names, which may repeat, and
    /// addresses.
    pub clients: Vec<(String, AddrVec)>,
    /// A bitmask of [`MgrMap::FLAG_DOWN`] and any future flags. Since release 17.
    pub flags: Option<u64>,
    /// Always-on modules that were disabled by force. Since release 20.
    pub force_disabled: Option<BTreeSet<String>>,
    /// The fields that newer releases appended.
    pub tail: Tail,
}

/// A standby manager.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Standby {
    /// The manager's global ID.
    pub gid: u64,
    pub name: String,
    pub available_modules: Vec<ModuleInfo>,
    pub features: u64,
}

/// A manager module. Every beacon carries it again, so fields that a newer manager appends are not kept.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 2, compat = 1)]
pub struct ModuleInfo {
    pub name: String,
    /// Whether the module's requirements are met.
    pub can_run: bool,
    /// The reason that the module cannot run.
    pub error: String,
    /// The module's options by name.
    pub options: BTreeMap<String, ModuleOption>,
}

/// An option of a module. Numbers are those of Ceph's `Option` class.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ModuleOption {
    /// The option's name, without the module's.
    pub name: String,
    /// The value type.
    pub kind: u8,
    pub level: u8,
    /// The option's flags.
    pub flags: u32,
    /// The default value, or empty.
    pub default: String,
    /// The minimum value, or empty.
    pub min: String,
    /// The maximum value, or empty.
    pub max: String,
    /// The allowed values. Empty means unrestricted.
    pub allowed: BTreeSet<String>,
    /// The short description.
    pub desc: String,
    /// The long description.
    pub long_desc: String,
    /// Search tags.
    pub tags: BTreeSet<String>,
    /// Related options.
    pub see_also: BTreeSet<String>,
}

impl MgrMap {
    /// The flag that prevents any manager from becoming active.
    pub const FLAG_DOWN: u64 = 1;

    /// Returns whether [`MgrMap::FLAG_DOWN`] is set.
    #[must_use]
    pub fn is_down(&self) -> bool {
        self.flags.unwrap_or(0) & Self::FLAG_DOWN != 0
    }

    /// Returns the names of all managers.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let active = Some(self.active_name.as_str()).filter(|name| !name.is_empty());
        let all: BTreeSet<_> =
            active.into_iter().chain(self.standbys.values().map(|s| s.name.as_str())).collect();
        all.into_iter()
    }
}

const MGRMAP_VERSION: u8 = 14;

impl Encode for MgrMap {
    fn encode(&self, out: &mut Vec<u8>) {
        let known = match (&self.flags, &self.force_disabled) {
            (_, Some(_)) => MGRMAP_VERSION,
            (Some(_), None) => 13,
            (None, None) => 12,
        };
        envelope(out, self.tail.version(known), 6, |out| {
            self.epoch.encode(out);
            self.active_addrs.encode(out);
            self.active_gid.encode(out);
            self.available.encode(out);
            self.active_name.encode(out);
            self.standbys.encode(out);
            self.modules.encode(out);
            self.services.encode(out);
            self.available_modules.encode(out);
            self.active_change.encode(out);
            self.always_on.encode(out);
            self.active_features.encode(out);
            self.last_failure_osd_epoch.encode(out);
            let (names, addrs): (Vec<&String>, Vec<&AddrVec>) =
                self.clients.iter().map(|(name, addrs)| (name, addrs)).unzip();
            addrs.encode(out);
            names.encode(out);
            if known >= 13 {
                self.flags.unwrap_or_default().encode(out);
            }
            if let Some(force_disabled) = &self.force_disabled {
                force_disabled.encode(out);
            }
            self.tail.append(out);
        });
    }
}

impl Decode for MgrMap {
    /// Accepts v8, which Nautilus writes, and newer. Early point releases of 16 and 17 write v11.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("MgrMap", MGRMAP_VERSION, |version, input| {
            if version < 8 {
                return Err(DecodeError::Invalid { what: "MgrMap version", value: version.into() });
            }
            Ok(Self {
                epoch: Decode::decode(input)?,
                active_addrs: Decode::decode(input)?,
                active_gid: Decode::decode(input)?,
                available: Decode::decode(input)?,
                active_name: Decode::decode(input)?,
                standbys: Decode::decode(input)?,
                modules: Decode::decode(input)?,
                services: Decode::decode(input)?,
                available_modules: Decode::decode(input)?,
                active_change: Decode::decode(input)?,
                always_on: Decode::decode(input)?,
                active_features: if version >= 9 { Decode::decode(input)? } else { 0 },
                last_failure_osd_epoch: if version >= 10 { Decode::decode(input)? } else { 0 },
                clients: if version >= 11 { decode_clients(input, version >= 12)? } else { Vec::new() },
                flags: (version >= 13).then(|| Decode::decode(input)).transpose()?,
                force_disabled: (version >= 14).then(|| Decode::decode(input)).transpose()?,
                tail: Tail::take(version, MGRMAP_VERSION, input),
            })
        })
    }
    const SIZE_MIN: usize = 80;
}

/// Decodes a manager's RADOS clients: a list of addresses, then an equally long list of names if the encoding has
/// one.
pub(crate) fn decode_clients(
    input: &mut Reader<'_>,
    has_names: bool,
) -> Result<Vec<(String, AddrVec)>, DecodeError> {
    let addrs: Vec<AddrVec> = Decode::decode(input)?;
    let names = if has_names { Decode::decode(input)? } else { vec![String::new(); addrs.len()] };
    if addrs.len() != names.len() {
        return Err(DecodeError::Invalid { what: "names of a manager's clients", value: names.len() as u64 });
    }
    Ok(names.into_iter().zip(addrs).collect())
}

impl Encode for Standby {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 4, 1, |out| {
            self.gid.encode(out);
            self.name.encode(out);
            // Decoders before release 14 read only the names.
            self.available_modules.iter().map(|module| &module.name).collect::<BTreeSet<_>>().encode(out);
            self.available_modules.encode(out);
            self.features.encode(out);
        });
    }
}

impl Decode for Standby {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("MgrMap::StandbyInfo", 4, |version, input| {
            let (gid, name) = Decode::decode(input)?;
            BTreeSet::<String>::decode(input)?;
            Ok(Self {
                gid,
                name,
                available_modules: Decode::decode(input)?,
                features: if version >= 4 { Decode::decode(input)? } else { 0 },
            })
        })
    }
    const SIZE_MIN: usize = 26;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_trailing_fields_are_preserved() {
        let map = MgrMap { flags: Some(0), force_disabled: Some(BTreeSet::new()), ..MgrMap::default() };
        let mut newer = Vec::new();
        envelope(&mut newer, 15, 6, |out| {
            out.extend_from_slice(&map.to_bytes()[6..]);
            out.extend_from_slice(b"new fields");
        });
        assert_eq!(MgrMap::from_bytes(&newer).unwrap().to_bytes(), newer);
    }

    #[test]
    fn newest_field_determines_version() {
        let mut map = MgrMap::default();
        assert_eq!(map.to_bytes()[0], 12);
        map.flags = Some(MgrMap::FLAG_DOWN);
        assert_eq!((map.to_bytes()[0], map.is_down()), (13, true));
        map.force_disabled = Some(BTreeSet::from(["balancer".into()]));
        assert_eq!(map.to_bytes()[0], 14);
        assert_eq!(MgrMap::from_bytes(&map.to_bytes()), Ok(map));
    }

    #[test]
    fn version_11_has_unnamed_clients() {
        let map = MgrMap { clients: vec![(String::new(), AddrVec::default())], ..MgrMap::default() };
        let (bytes, mut older) = (map.to_bytes(), Vec::new());
        envelope(&mut older, 11, 6, |out| out.extend_from_slice(&bytes[6..bytes.len() - 8]));
        assert_eq!(MgrMap::from_bytes(&older), Ok(map));
    }

    #[test]
    fn clients_without_names_are_rejected() {
        let map = MgrMap { clients: vec![("a".into(), AddrVec::default())], ..MgrMap::default() };
        let mut bytes = map.to_bytes().to_vec();
        // The name takes five bytes at the end, behind the count.
        bytes.truncate(bytes.len() - 9);
        bytes.extend_from_slice(&[0; 4]);
        bytes[2] -= 5;
        let refused = DecodeError::Invalid { what: "names of a manager's clients", value: 0 };
        assert_eq!(MgrMap::from_bytes(&bytes), Err(refused));
    }
}
