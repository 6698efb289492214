//! The encoding of the gateway map in the store, as ceph-mon 20.2.4 writes it. `E(v,c){}` is an envelope, and `[x]` a
//! list with a count.
//!
//! ```text
//! map      E(3,1){ epoch, [key, E(3,3){[gateway]}], [key, E(1,1){[id, E(2,2){[ANA group, timer]}]}],
//!                  v2: [key, epoch],
//!                  v3: E(1,1){for each gateway: u8 disabled, location, changes}, [key, [location, bool]], u64, u64 }
//! gateway  id, ANA group, [ANA group, state], availability, u16 has started, u16 has current epoch, [subsystem],
//!          [ANA group, OSD map epoch, u32 is failover], [ANA group, [client]], v3: addrvec, u16 beacons
//! ```
//! In version 1 of gateways and timers, the lists by ANA group have 16 entries without keys.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{AnaGroup, GATEWAYS_MAX, Gateway, GatewayMap, Group, GroupKey, Path, Timer};
use super::{decode_changes, encode_changes};
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::id::MapEpoch;

/// The highest ANA group that Ceph knows: that of a gateway without one.
const ANA_GROUP_MAX: AnaGroup = AnaGroup(0xff);

impl Encode for GatewayMap {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 3, 1, |out| {
            self.epoch.encode(out);
            self.by_group(|group| Some(Gateways(&group.gateways))).encode(out);
            self.by_group(timers_of).encode(out);
            self.by_group(|group| group.epoch).encode(out);
            envelope(out, 1, 1, |out| {
                for gateway in self.groups.values().flat_map(|group| group.gateways.values()) {
                    (gateway.is_disabled, &gateway.location).encode(out);
                    encode_changes(&gateway.subsystems, out);
                }
            });
            self.by_group(|group| Some(&group.disasters).filter(|all| !all.is_empty())).encode(out);
            (self.features_ever, self.features).encode(out);
        });
    }
}

impl Decode for GatewayMap {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("NVMeofGwMap", 3, |version, input| {
            let mut map = Self { epoch: MapEpoch::decode(input)?, ..Self::default() };
            let gateways = BTreeMap::<GroupKey, Gateways<BTreeMap<String, Gateway>>>::decode(input)?;
            let mut timers = BTreeMap::<GroupKey, GroupTimers>::decode(input)?;
            let epochs: BTreeMap<GroupKey, MapEpoch> =
                if version >= 2 { Decode::decode(input)? } else { BTreeMap::new() };
            let mut groups = BTreeMap::new();
            for (key, Gateways(mut gateways)) in gateways {
                for (id, Timers(timers)) in timers.remove(&key).into_iter().flat_map(|all| all.0) {
                    for (ana, path) in gateways.get_mut(&id).into_iter().flat_map(|it| &mut it.paths) {
                        path.timer = timers.get(ana).copied();
                    }
                }
                let epoch = epochs.get(&key).copied();
                groups.insert(key, Group { epoch, gateways, disasters: BTreeMap::new() });
            }
            if version >= 3 {
                input.envelope("NVMeofGwMap additions", 1, |_, input| {
                    for gateway in groups.values_mut().flat_map(|group| group.gateways.values_mut()) {
                        (gateway.is_disabled, gateway.location) = Decode::decode(input)?;
                        decode_changes(Arc::make_mut(&mut gateway.subsystems).as_mut_slice(), input)?;
                    }
                    Ok(())
                })?;
                let mut disasters = BTreeMap::<GroupKey, BTreeMap<String, bool>>::decode(input)?;
                for (key, group) in &mut groups {
                    group.disasters = disasters.remove(key).unwrap_or_default();
                }
                (map.features_ever, map.features) = Decode::decode(input)?;
            }
            map.groups = groups.into_iter().map(|(key, group)| (key, Arc::new(group))).collect();
            Ok(map)
        })
    }
}

impl GatewayMap {
    /// Returns a part of each group that has it.
    fn by_group<'a, T>(&'a self, part: impl Fn(&'a Group) -> Option<T>) -> Vec<(&'a GroupKey, T)> {
        self.groups.iter().filter_map(|(key, group)| Some((key, part(group)?))).collect()
    }
}

/// The gateways of a group.
struct Gateways<T>(T);

impl Encode for Gateways<&BTreeMap<String, Gateway>> {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 3, 3, |out| {
            (self.0.len() as u32).encode(out);
            for (id, gateway) in self.0 {
                let paths = || gateway.paths.iter();
                (id, gateway.own).encode(out);
                paths().map(|(ana, path)| (ana, path.state)).collect::<Vec<_>>().encode(out);
                gateway.availability.encode(out);
                (u16::from(gateway.has_started), u16::from(gateway.has_current_epoch)).encode(out);
                gateway.subsystems.encode(out);
                let waits = paths().map(|(ana, path)| (ana, (path.osd_epoch, u32::from(path.is_failover))));
                waits.collect::<Vec<_>>().encode(out);
                (&gateway.clients, (&gateway.addrs, gateway.beacons)).encode(out);
            }
        });
    }
}

impl Decode for Gateways<BTreeMap<String, Gateway>> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        // ceph-mon 20.2.4 accepts version 4 without reading more.
        input.envelope("NVMe-oF gateways", 4, |version, input| {
            let mut gateways = BTreeMap::new();
            for _ in 0..input.count(32)? {
                gateways.insert(String::decode(input)?, decode_gateway(version, input)?);
            }
            if version == 1 {
                let owned: BTreeSet<AnaGroup> = gateways.values().map(|gateway| gateway.own).collect();
                gateways.values_mut().for_each(|gateway| gateway.paths.retain(|ana, _| owned.contains(ana)));
            }
            Ok(Self(gateways))
        })
    }
}

fn decode_gateway(version: u8, input: &mut Reader<'_>) -> Result<Gateway, DecodeError> {
    let own = AnaGroup::decode(input)?;
    let states = if version >= 2 { Decode::decode(input)? } else { decode_fixed(input)? };
    let (availability, (has_started, has_current_epoch)): (_, (u16, u16)) = Decode::decode(input)?;
    let subsystems = Decode::decode(input)?;
    let waits: BTreeMap<AnaGroup, (MapEpoch, bool)> = if version >= 2 {
        let waits = BTreeMap::<AnaGroup, (MapEpoch, u32)>::decode(input)?;
        waits.into_iter().map(|(ana, (epoch, flag))| (ana, (epoch, flag != 0))).collect()
    } else {
        decode_fixed(input)?
    };
    let clients = Decode::decode(input)?;
    let (addrs, beacons) = if version >= 3 { Decode::decode(input)? } else { Default::default() };
    let mut paths = BTreeMap::new();
    for (ana, state) in states {
        // A gateway gets a list with an entry for every index up to this one.
        if ana > ANA_GROUP_MAX {
            return Err(DecodeError::Invalid { what: "ANA group", value: ana.0.into() });
        }
        let (osd_epoch, is_failover) = waits.get(&ana).copied().unwrap_or((MapEpoch(0), true));
        paths.insert(ana, Path { state, osd_epoch, is_failover, timer: None });
    }
    Ok(Gateway {
        own,
        availability,
        has_started: has_started != 0,
        has_current_epoch: has_current_epoch != 0,
        beacons,
        subsystems,
        paths,
        clients,
        addrs,
        ..Gateway::default()
    })
}

fn decode_fixed<T: Decode>(input: &mut Reader<'_>) -> Result<BTreeMap<AnaGroup, T>, DecodeError> {
    (0..GATEWAYS_MAX).map(|ana| Ok((AnaGroup(ana), T::decode(input)?))).collect()
}

/// The timers of a group, by gateway.
#[derive(Encode, Decode)]
#[denc(version = 1, compat = 1)]
struct GroupTimers(BTreeMap<String, Timers>);

/// The timers of a gateway.
struct Timers(BTreeMap<AnaGroup, Timer>);

fn timers_of(group: &Group) -> Option<GroupTimers> {
    let of_gateway = |(id, gateway): (&String, &Gateway)| {
        let timers: BTreeMap<_, _> =
            gateway.paths.iter().filter_map(|(ana, path)| Some((*ana, path.timer?))).collect();
        (!timers.is_empty()).then(|| (id.clone(), Timers(timers)))
    };
    Some(GroupTimers(group.gateways.iter().filter_map(of_gateway).collect())).filter(|all| !all.0.is_empty())
}

impl Encode for Timers {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 2, 2, |out| self.0.encode(out));
    }
}

impl Decode for Timers {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("NVMe-oF timers", 2, |version, input| match version {
            1 => Ok(Self((0..).map(AnaGroup).zip(Vec::<Timer>::decode(input)?).collect())),
            _ => Decode::decode(input).map(Self),
        })
    }
}
