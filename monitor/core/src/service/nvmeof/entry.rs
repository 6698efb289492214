//! What a gateway is told: its own entry of the map, as an update or as the reply to a beacon.

use mon_types::addr::AddrVec;
use mon_types::features::Features;
use mon_types::id::MapEpoch;
use mon_types::message::MNVMeofGwMap;
use mon_types::message::nvmeof::{AnaState, AnaStates, Entries, Entry};
use mon_types::nvmeof::{AnaGroup, Availability, GATEWAYS_MAX, Gateway, GatewayMap, GroupKey};

use crate::service::request::Requester;
use crate::service::topic::Topic;

/// A subscriber is recognized by its address. A gateway that does not serve yet gets a reply to every beacon instead.
pub(super) const TOPIC: Topic = Topic {
    name: "NVMeofGw",
    allows: |_, _, _| true,
    versions: |maps| Some(maps.nvmeof.versions).filter(|versions| versions.last.0 > 0),
    is_always_sent: false,
    only_if_changed: true,
    update: |view, session, _, _| {
        let (map, addrs) = (&view.maps.nvmeof.map, address_of(&session.requester));
        let is_subscriber = |it: &Gateway| it.availability != Availability::Created && it.addrs == addrs;
        let update = map.groups.iter().find_map(|(key, group)| {
            let (id, _) = group.gateways.iter().find(|(_, gateway)| is_subscriber(gateway))?;
            Some(message(map, key, id, &template(&session.requester, 0, false)).into())
        });
        Ok(update.into_iter().collect())
    },
};

/// Returns the address under which the map knows a gateway.
pub(super) fn address_of(requester: &Requester) -> AddrVec {
    AddrVec([requester.addrs.0.first().copied().unwrap_or_default()].into())
}

/// Returns the fields of an entry that are not from the map.
pub(super) fn template(requester: &Requester, sequence: u64, has_gap: bool) -> Entry {
    let is_legacy = !requester.encoding_features().contains(Features::NVMEOFHA);
    Entry { is_legacy, sequence, has_gap, ..Entry::default() }
}

/// Returns the message for a gateway. It has no entry if the gateway must exit.
pub(super) fn message(map: &GatewayMap, key: &GroupKey, id: &str, template: &Entry) -> MNVMeofGwMap {
    let group = map.groups.get(key);
    let epoch = group.and_then(|group| group.epoch).unwrap_or(map.epoch);
    let may_run = |it: &&Gateway| matches!(it.availability, Availability::Created | Availability::Available);
    let entry = group.and_then(|group| group.gateways.get(id)).filter(may_run).map(|gateway| {
        let states = ana_states(gateway, template.is_legacy);
        let entry = Entry {
            own: gateway.own,
            epoch,
            subsystems: gateway.subsystems.iter().map(|it| (it.nqn.clone(), states.clone())).collect(),
            availability: gateway.availability,
            features: map.features,
            ..*template
        };
        (key.clone(), Entries([(id.to_owned(), entry)].into()))
    });
    MNVMeofGwMap { epoch, groups: entry.into_iter().collect() }
}

/// Replaces the entry in a reply that a commit has overtaken. The gateway may have got that commit as an update, and would
/// abort on a lower epoch.
pub(crate) fn update_reply(map: &GatewayMap, reply: &mut MNVMeofGwMap) {
    let Some((key, Entries(entries))) = reply.groups.first_key_value() else { return };
    let is_overtaken = map.groups.get(key).is_some_and(|group| group.epoch > Some(reply.epoch));
    if let Some((id, entry)) = entries.first_key_value().filter(|_| is_overtaken) {
        *reply = message(map, key, id, entry);
    }
}

fn ana_states(gateway: &Gateway, is_legacy: bool) -> AnaStates {
    let count = gateway.paths.last_key_value().map_or(0, |(ana, _)| ana.number());
    let state = |ana| AnaState {
        access: if gateway.state(ana).is_optimized() { AnaState::OPTIMIZED } else { AnaState::INACCESSIBLE },
        osd_epoch: gateway.paths.get(&ana).map_or(MapEpoch(0), |path| path.osd_epoch),
    };
    AnaStates((0..if is_legacy { GATEWAYS_MAX } else { count }).map(AnaGroup).map(state).collect())
}
