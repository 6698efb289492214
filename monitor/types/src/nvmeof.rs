//! The NVMe-oF gateway map, Ceph's `NVMeofGwMap`.
//!
//! Gateways form groups that export the same subsystems. Every namespace belongs to an ANA group, which one gateway
//! serves at a time. Each gateway owns one ANA group, and serves others while their owners are down.

mod stored;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::addr::AddrVec;
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::id::MapEpoch;
use crate::message::op::wire_enum;

/// The maximum number of gateways in a group, and so of its ANA groups.
pub const GATEWAYS_MAX: u32 = 16;
/// The map's feature that lets gateways send only the subsystems that have changed.
pub const FEATURE_BEACON_DIFF: u64 = 1;

/// All gateway groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GatewayMap {
    pub epoch: MapEpoch,
    pub groups: BTreeMap<GroupKey, Arc<Group>>,
    /// The features that were ever enabled. A monitor enables each by itself only once.
    pub features_ever: u64,
    /// The features that gateways may use.
    pub features: u64,
}

/// The name of a gateway group. The pool need not exist.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct GroupKey {
    pub pool: String,
    pub name: String,
}

/// A gateway group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Group {
    /// The epoch that the group's gateways see. Without one, they see the map's.
    pub epoch: Option<MapEpoch>,
    /// The gateways, by ID.
    pub gateways: BTreeMap<String, Gateway>,
    /// The locations in a disaster, and whether the ANA groups are moving back to each.
    pub disasters: BTreeMap<String, bool>,
}

/// The index of an ANA group, from 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct AnaGroup(pub u32);

/// A gateway in the map.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Gateway {
    /// The ANA group that it owns.
    pub own: AnaGroup,
    pub availability: Availability,
    /// False from a failure until a new process sends a beacon.
    pub has_started: bool,
    /// Whether its last beacon had the group's epoch, as far as the leader that stored the map knew.
    pub has_current_epoch: bool,
    /// The number of its beacons, as far as the leader that stored the map had counted them.
    pub beacons: u16,
    pub subsystems: Arc<Vec<Subsystem>>,
    /// Its state for each ANA group of the gateway group.
    pub paths: BTreeMap<AnaGroup, Path>,
    /// The addresses of its RADOS clients, from version 1 beacons. Only older monitors read them.
    pub clients: Arc<BTreeMap<AnaGroup, Vec<String>>>,
    /// The address of its monitor client.
    pub addrs: AddrVec,
    pub is_disabled: bool,
    pub location: String,
}

/// A gateway's state for one ANA group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Path {
    pub state: PathState,
    /// The OSD map epoch that blocklists the previous gateway; 0 if there is none to wait for.
    pub osd_epoch: MapEpoch,
    /// Always true.
    pub is_failover: bool,
    pub timer: Option<Timer>,
}

/// The timer of a failover or failback.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct Timer {
    /// 1 while it runs, otherwise 0.
    pub running: u32,
    pub length_secs: u8,
    /// The end, in wall-clock time.
    pub end_ms: u64,
}

wire_enum! {
    /// The state of a [`Path`].
    PathState: u32, "state of an ANA group" {
        /// Only a filler in old encodings.
        Idle = 0,
        Standby = 1,
        Active = 2,
        /// It gets the ANA group once another gateway has released it.
        AwaitingFailback = 3,
        /// It was told to stop serving the ANA group.
        Releasing = 4,
        /// It serves the ANA group once it has the OSD map that blocklists the previous gateway.
        AwaitingBlocklist = 5,
    }
}

wire_enum! {
    /// Whether a gateway can serve.
    #[derive(Default)]
    Availability: u32, "availability of a gateway" {
        /// It has not started yet, has no listener, or is disabled.
        #[default]
        Created = 0,
        Available = 1,
        Unavailable = 2,
        /// It is removed once no namespace uses its ANA group.
        Deleting = 3,
    }
}

wire_enum! {
    /// How a subsystem differs from the previous beacon.
    #[derive(Default)]
    Change: u32, "change of a subsystem" {
        #[default]
        Added = 0,
        Changed = 1,
        Deleted = 2,
    }
}

/// An NVMe subsystem, as a gateway reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subsystem {
    pub nqn: String,
    pub listeners: Vec<Listener>,
    pub namespaces: Vec<Namespace>,
    /// Encoded apart from the other fields, by `encode_changes`.
    pub change: Change,
}

/// An address at which a gateway serves a subsystem.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Listener {
    pub family: String,
    pub address: String,
    pub port: String,
}

/// A namespace of a subsystem.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Namespace {
    /// The [`AnaGroup::number`] of its ANA group.
    pub ana_number: u32,
    /// The address of the RADOS client that accesses its image.
    pub client: String,
}

impl AnaGroup {
    /// Returns the ID that NVMe and users see, from 1.
    #[must_use]
    pub fn number(self) -> u32 {
        self.0.wrapping_add(1)
    }
}

impl Namespace {
    #[must_use]
    pub fn ana_group(&self) -> AnaGroup {
        AnaGroup(self.ana_number.wrapping_sub(1))
    }
}

impl Gateway {
    /// Returns its state for an ANA group.
    #[must_use]
    pub fn state(&self, ana: AnaGroup) -> PathState {
        self.paths.get(&ana).map_or(PathState::Standby, |path| path.state)
    }

    #[must_use]
    pub fn is_available(&self) -> bool {
        self.availability == Availability::Available
    }

    /// Returns the namespaces of all its subsystems.
    pub fn namespaces(&self) -> impl Iterator<Item = &Namespace> {
        self.subsystems.iter().flat_map(|subsystem| &subsystem.namespaces)
    }
}

impl PathState {
    /// Whether the gateway is told to serve the ANA group.
    #[must_use]
    pub fn is_optimized(self) -> bool {
        matches!(self, Self::Active | Self::AwaitingBlocklist)
    }
}

impl Default for Path {
    fn default() -> Self {
        let timer = Some(Timer::default());
        Self { state: PathState::Standby, osd_epoch: MapEpoch(0), is_failover: true, timer }
    }
}

impl Encode for Subsystem {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 1, 1, |out| (&self.nqn, (&self.listeners, &self.namespaces)).encode(out));
    }
}

impl Decode for Subsystem {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("NVMe subsystem", 1, |_, input| {
            let (nqn, (listeners, namespaces)) = Decode::decode(input)?;
            Ok(Self { nqn, listeners, namespaces, change: Change::Added })
        })
    }
    const SIZE_MIN: usize = 18;
}

/// Encodes the change of each subsystem, without a count.
pub(crate) fn encode_changes(subsystems: &[Subsystem], out: &mut Vec<u8>) {
    envelope(out, 1, 1, |out| subsystems.iter().for_each(|subsystem| subsystem.change.encode(out)));
}

pub(crate) fn decode_changes(
    subsystems: &mut [Subsystem],
    input: &mut Reader<'_>,
) -> Result<(), DecodeError> {
    input.envelope("changes of NVMe subsystems", 1, |_, input| {
        for subsystem in subsystems {
            subsystem.change = Change::decode(input)?;
        }
        Ok(())
    })
}
