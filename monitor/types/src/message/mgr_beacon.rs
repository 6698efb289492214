//! `MMgrBeacon`: a manager's liveness, modules and commands.

use std::collections::{BTreeMap, BTreeSet};

use super::{PaxosServiceMessage, Payload};
use crate::addr::AddrVec;
use crate::command_desc::ManagerCommands;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::id::Fsid;
use crate::metadata::Metadata;
use crate::mgrmap::{ModuleInfo, decode_clients};

/// A manager's beacon.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MMgrBeacon {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The manager's addresses, empty while it is a standby.
    pub server_addrs: AddrVec,
    /// The manager's global ID.
    pub gid: u64,
    /// Whether the manager is active and fully started.
    pub available: bool,
    /// The manager's name.
    pub name: String,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The manager's commands, sent once it is available.
    pub command_descs: ManagerCommands,
    /// The manager's host and version metadata.
    pub metadata: Metadata,
    /// The URLs that modules serve, by module name.
    pub services: BTreeMap<String, String>,
    /// The manager's modules.
    pub available_modules: Vec<ModuleInfo>,
    /// The manager's feature bits.
    pub features: u64,
    /// The manager's RADOS clients: names, which may repeat, and addresses.
    pub clients: Vec<(String, AddrVec)>,
}

impl Encode for MMgrBeacon {
    fn encode(&self, out: &mut Vec<u8>) {
        self.paxos.encode(out);
        self.server_addrs.encode(out);
        self.gid.encode(out);
        self.available.encode(out);
        self.name.encode(out);
        self.fsid.encode(out);
        // Monitors of release 12 knew only the module names.
        self.available_modules.iter().map(|module| &module.name).collect::<BTreeSet<_>>().encode(out);
        self.command_descs.encode(out);
        self.metadata.encode(out);
        self.services.encode(out);
        self.available_modules.encode(out);
        self.features.encode(out);
        let (names, addrs): (Vec<&String>, Vec<&AddrVec>) =
            self.clients.iter().map(|(name, addrs)| (name, addrs)).unzip();
        addrs.encode(out);
        names.encode(out);
    }
}

impl Decode for MMgrBeacon {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode_version(Self::VERSION, input)
    }
}

impl Payload for MMgrBeacon {
    const KIND: u16 = 0x703;
    const VERSION: u16 = 11;
    const COMPAT: u16 = 8;

    /// Version 10, which early point releases of 16 and 17 send, has no names of clients. Version 9 has no
    /// clients, and version 8, which a manager of release 14 sends, has no features either.
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (paxos, server_addrs) = Decode::decode(input)?;
        let (gid, available) = Decode::decode(input)?;
        let (name, fsid) = Decode::decode(input)?;
        BTreeSet::<String>::decode(input)?;
        Ok(Self {
            paxos,
            server_addrs,
            gid,
            available,
            name,
            fsid,
            command_descs: Decode::decode(input)?,
            metadata: Decode::decode(input)?,
            services: Decode::decode(input)?,
            available_modules: Decode::decode(input)?,
            features: if version >= 9 { Decode::decode(input)? } else { 0 },
            clients: if version >= 10 { decode_clients(input, version >= 11)? } else { Vec::new() },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_versions_lack_the_last_fields() {
        let beacon = MMgrBeacon { gid: 11, name: "x".into(), ..MMgrBeacon::default() };
        let bytes = beacon.to_bytes();
        for (version, missing) in [(10, 4), (9, 8), (8, 16)] {
            let mut input = Reader::new(&bytes[..bytes.len() - missing]);
            assert_eq!(MMgrBeacon::decode_version(version, &mut input).as_ref(), Ok(&beacon));
        }
    }
}
