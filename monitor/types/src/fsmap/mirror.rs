//! `MirrorInfo`: the clusters that a file system's snapshots are copied to.

use std::collections::BTreeMap;

use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};

/// The mirroring settings of a file system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MirrorInfo {
    /// Whether mirroring is enabled.
    pub is_enabled: bool,
    /// The peers by UUID.
    pub peers: BTreeMap<String, RemoteFs>,
}

/// An entry of the encoded peer set.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct MirrorPeer {
    /// The peer's UUID.
    pub uuid: String,
    /// The remote file system.
    pub remote: RemoteFs,
}

/// A file system of another cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct RemoteFs {
    /// The client name to authenticate as.
    pub client_name: String,
    /// The cluster's name.
    pub cluster_name: String,
    /// The file system's name.
    pub fs_name: String,
}

impl Encode for MirrorInfo {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 1, 1, |out| {
            self.is_enabled.encode(out);
            let peer = |(uuid, remote): (&String, &RemoteFs)| MirrorPeer {
                uuid: uuid.clone(),
                remote: remote.clone(),
            };
            self.peers.iter().map(peer).collect::<Vec<_>>().encode(out);
        });
    }
}

impl Decode for MirrorInfo {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("MirrorInfo", 1, |_, input| {
            let is_on = Decode::decode(input)?;
            let peers: Vec<MirrorPeer> = Decode::decode(input)?;
            Ok(Self {
                is_enabled: is_on,
                peers: peers.into_iter().map(|peer| (peer.uuid, peer.remote)).collect(),
            })
        })
    }
    const SIZE_MIN: usize = 11;
}
