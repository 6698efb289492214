//! An OSD in `osd dump`.

use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use serde_json::{Value, json};

use super::{format_stamp, number};
use crate::osd::Osd;
use mon_types::osd::OsdId;

impl Osd {
    /// Returns the OSD's entry in `osd dump`.
    #[must_use]
    pub fn dump(&self, id: OsdId) -> Value {
        let addrs = &self.addrs;
        json!({
            "osd": id.0,
            "uuid": self.fsid.to_string(),
            "up": u8::from(self.is_up()),
            "in": u8::from(self.is_in()),
            "weight": number(self.weight.to_f64()),
            "primary_affinity": number(self.primary_affinity.to_f64()),
            "last_clean_begin": self.info.last_clean_begin.0,
            "last_clean_end": self.info.last_clean_end.0,
            "up_from": self.info.up_from.0,
            "up_thru": self.info.up_thru.0,
            "down_at": self.info.down_at.0,
            "lost_at": self.info.lost_at.0,
            "public_addrs": addrvec(&addrs.client),
            "cluster_addrs": addrvec(&addrs.cluster),
            "heartbeat_back_addrs": addrvec(&addrs.heartbeat_back),
            "heartbeat_front_addrs": addrvec(&addrs.heartbeat_front),
            "public_addr": legacy(&addrs.client),
            "cluster_addr": legacy(&addrs.cluster),
            "heartbeat_back_addr": legacy(&addrs.heartbeat_back),
            "heartbeat_front_addr": legacy(&addrs.heartbeat_front),
            "state": self.state_names(),
        })
    }

    /// Returns the state names, sorted as Ceph shows them.
    pub(super) fn state_names(&self) -> Vec<&'static str> {
        let mut names: Vec<_> = self.state.names().collect();
        names.sort_unstable();
        names
    }

    /// Returns the OSD's `osd_xinfo` entry in `osd dump`.
    #[must_use]
    pub fn dump_xinfo(&self, id: OsdId) -> Value {
        json!({
            "osd": id.0,
            "down_stamp": format_stamp(self.xinfo.down_stamp),
            "laggy_probability": number(self.xinfo.laggy_probability.to_f32().into()),
            "laggy_interval": self.xinfo.laggy_interval,
            "features": self.xinfo.features.0,
            "old_weight": self.xinfo.old_weight.0,
            "last_purged_snaps_scrub": format_stamp(self.xinfo.last_purged_snaps_scrub),
            "dead_epoch": self.xinfo.dead_epoch.0,
        })
    }
}

/// The text for the socket of a blank address.
const BLANK: &str = "(unrecognized address family 0)";

fn socket(addr: &EntityAddr) -> String {
    addr.socket.map_or_else(|| BLANK.into(), |socket| socket.to_string())
}

fn addrvec(addrs: &AddrVec) -> Value {
    let addr = |addr: &EntityAddr| {
        let kind = match addr.kind {
            AddrType::None => "none",
            AddrType::Legacy => "v1",
            AddrType::Msgr2 => "v2",
            AddrType::Any => "any",
            AddrType::Cidr => "cidr",
        };
        json!({ "type": kind, "addr": socket(addr), "nonce": addr.nonce })
    };
    json!({ "addrvec": addrs.0.iter().map(addr).collect::<Value>() })
}

/// Formats one address without its type, preferring the legacy one.
fn legacy(addrs: &AddrVec) -> String {
    let legacy = addrs.0.iter().find(|addr| addr.kind == AddrType::Legacy);
    let addr = legacy.or_else(|| addrs.0.first()).copied().unwrap_or_default();
    format!("{}/{}", socket(&addr), addr.nonce)
}
