//! Applies an incremental to one OSD.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{FixedWeight, Osd, OsdAddrs, OsdState};
use crate::incremental::Incremental;
use mon_types::osd::OsdId;

impl Incremental {
    /// Returns the state bits of an OSD that are toggled. An empty entry is Ceph's legacy encoding of `UP`.
    pub(crate) fn toggled_bits(&self, id: OsdId) -> Option<OsdState> {
        self.new_state.get(&id).map(|change| if change.is_empty() { OsdState::UP } else { *change })
    }

    /// Returns the OSDs that this incremental changes.
    pub(crate) fn touched_osds(&self) -> BTreeSet<OsdId> {
        let keys = [
            self.new_up_client.keys().chain(self.new_up_cluster.keys()),
            self.new_hb_back_up.keys().chain(self.new_hb_front_up.keys()),
        ];
        let mut osds: BTreeSet<_> = keys.into_iter().flatten().copied().collect();
        osds.extend(self.new_weight.keys());
        osds.extend(self.new_state.keys());
        osds.extend(self.new_primary_affinity.keys());
        osds.extend(self.new_up_thru.keys());
        osds.extend(self.new_last_clean_interval.keys());
        osds.extend(self.new_lost.keys());
        osds.extend(self.new_xinfo.keys());
        osds.extend(self.new_uuid.keys());
        osds
    }
}

impl Osd {
    /// Updates the OSD to its state in the next map. Returns whether that map must encode primary affinities.
    pub(crate) fn apply(&mut self, id: OsdId, inc: &Incremental) -> bool {
        if let Some(weight) = inc.new_weight.get(&id) {
            self.set_weight(*weight);
        }
        let affinity = inc.new_primary_affinity.get(&id);
        self.primary_affinity = affinity.copied().unwrap_or(self.primary_affinity);
        let is_removed = inc.toggled_bits(id).is_some_and(|change| self.toggle_state(change, inc));

        if let Some(client) = inc.new_up_client.get(&id) {
            let of = |addrs: &BTreeMap<OsdId, _>| addrs.get(&id).cloned().unwrap_or_default();
            self.state = self.state.with(OsdState::EXISTS).with(OsdState::UP).without(OsdState::STOP);
            self.info.up_from = inc.epoch;
            self.addrs = Arc::new(OsdAddrs {
                client: client.clone(),
                cluster: self.addrs.cluster.clone(),
                heartbeat_back: of(&inc.new_hb_back_up),
                heartbeat_front: of(&inc.new_hb_front_up),
            });
        }
        if let Some(cluster) = inc.new_up_cluster.get(&id) {
            Arc::make_mut(&mut self.addrs).cluster = cluster.clone();
        }
        if let Some(epoch) = inc.new_up_thru.get(&id) {
            self.info.up_thru = *epoch;
        }
        if let Some((begin, end)) = inc.new_last_clean_interval.get(&id) {
            (self.info.last_clean_begin, self.info.last_clean_end) = (*begin, *end);
        }
        if let Some(epoch) = inc.new_lost.get(&id) {
            self.info.lost_at = *epoch;
        }
        if let Some(xinfo) = inc.new_xinfo.get(&id) {
            self.xinfo = *xinfo;
        }
        if let Some(fsid) = inc.new_uuid.get(&id) {
            self.fsid = *fsid;
        }
        is_removed || affinity.is_some()
    }

    /// Sets the weight. A nonzero weight makes the OSD exist and marks it in explicitly.
    fn set_weight(&mut self, weight: FixedWeight) {
        self.weight = weight;
        if weight != FixedWeight::ZERO {
            self.state = self.state.with(OsdState::EXISTS).without(OsdState::AUTOOUT.with(OsdState::NEW));
            self.xinfo.old_weight = FixedWeight::ZERO;
        }
    }

    /// Toggles state bits. Returns whether that removed the OSD, which resets everything but its weight.
    fn toggle_state(&mut self, change: OsdState, inc: &Incremental) -> bool {
        let clears = |bit| self.state.contains(bit) && change.contains(bit);
        if clears(OsdState::EXISTS) {
            *self = Self { weight: self.weight, ..Self::default() };
            return true;
        }
        if clears(OsdState::UP) {
            self.info.down_at = inc.epoch;
            self.xinfo.down_stamp = inc.modified;
        }
        self.state = OsdState(self.state.0 ^ change.0);
        false
    }
}
