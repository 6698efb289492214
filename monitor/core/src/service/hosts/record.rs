//! What every member must know about daemons and hosts, also right after its start. The leader stores it in one key.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::fsmap::FsId;
use mon_types::id::GlobalId;
use mon_types::kv::Transaction;
use mon_types::time::UTime;

use super::{ips, is_on};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::service::request::Requester;
use crate::service::versions::{OWN_PREFIX, read_optional};
use crate::service::{Round, View, fs};

const KEY: &str = "hosts";
/// The maps list a daemon within this time of its beacon.
const SOURCE_TTL: Duration = Duration::from_secs(60);
/// Each daemon takes a file descriptor. Further ones are left to the beacon grace.
const DAEMONS_MAX: usize = 256;

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(crate) struct Record {
    /// The addresses of managers and MDS daemons that are on the host of their session. Others are not probed: a daemon
    /// must not be able to direct monitors to any host.
    verified: BTreeMap<GlobalId, AddrVec>,
    /// The file systems that have lost an MDS on a silent host, and until when its clients may have valid caps.
    pub(crate) caps_valid_until: BTreeMap<FsId, UTime>,
}

/// On the leader: where the last beacon of each daemon came from, and when.
pub(super) type Sources = BTreeMap<GlobalId, (IpAddr, Duration)>;

pub(super) fn refresh(record: &mut Arc<Record>, cx: &Cx<'_>) -> Result<bool, Halt> {
    let stored: Record = read_optional(cx.store, OWN_PREFIX, KEY)?.unwrap_or_default();
    let has_changed = stored != **record;
    if has_changed {
        *record = stored.into();
    }
    Ok(has_changed)
}

/// Returns the MDS daemons and the active manager, once it has an address. Standby managers have none.
fn listed_daemons<'a>(view: &View<'a>) -> impl Iterator<Item = (GlobalId, String, &'a AddrVec)> + use<'a> {
    let mgr = &view.maps.mgr.map;
    let mds =
        view.maps.fs.map.daemons().map(|mds| (GlobalId(mds.gid.0), format!("mds.{}", mds.name), &mds.addrs));
    let mgr = (GlobalId(mgr.active_gid), format!("mgr.{}", mgr.active_name), &mgr.active_addrs);
    [mgr].into_iter().chain(mds).filter(|(.., addrs)| ips(addrs).next().is_some())
}

/// Returns the daemons that the monitors may connect to.
pub(super) fn probed_daemons(view: &View<'_>) -> BTreeMap<GlobalId, AddrVec> {
    let listed = listed_daemons(view).filter(|_| is_probing(view));
    let verified = listed.filter(|(gid, _, addrs)| view.maps.hosts.verified.get(gid) == Some(*addrs));
    verified.map(|(gid, _, addrs)| (gid, addrs.clone())).collect()
}

/// Returns a line for each daemon whose exit only the beacon grace would show.
pub(super) fn unprobed_daemons(view: &View<'_>) -> Vec<String> {
    let probed = probed_daemons(view);
    let others = listed_daemons(view).filter(|(gid, ..)| is_probing(view) && !probed.contains_key(gid));
    let line = |(_, name, addrs)| {
        format!(
            "{name} is replaced only after its beacon grace: its session does not come from its address {addrs}"
        )
    };
    others.map(line).collect()
}

fn is_probing(view: &View<'_>) -> bool {
    view.option(opt::MON_FAST_FAILOVER) && view.quorum.is_none_or(|quorum| quorum.all_moncluster)
}

/// Records the source of a beacon.
pub(crate) fn record_source(round: &mut Round<'_>, daemon: &Requester) {
    if let Some(ip) = daemon.ip() {
        round.live.hosts.sources.insert(daemon.global_id, (ip.to_canonical(), round.view.now.mono));
    }
}

/// Adds the daemons that are newly verified, and drops what has ended.
pub(super) fn upkeep(round: &mut Round<'_>) {
    let (view, sources) = (round.view, &mut round.live.hosts.sources);
    sources.retain(|_, (_, at)| view.now.mono < *at + SOURCE_TTL);
    if !view.quorum.is_some_and(|quorum| quorum.all_moncluster) {
        return;
    }
    let is_verified = |gid: &GlobalId, addrs: &AddrVec| {
        view.maps.hosts.verified.get(gid) == Some(addrs)
            || sources.get(gid).is_some_and(|(source, _)| ips(addrs).all(|ip| is_host_of(&view, ip, *source)))
    };
    let verified = listed_daemons(&view).filter(|(gid, _, addrs)| is_verified(gid, addrs)).take(DAEMONS_MAX);
    let mut record = Record::clone(&view.maps.hosts);
    record.verified = verified.map(|(gid, _, addrs)| (gid, addrs.clone())).collect();
    record.caps_valid_until.retain(|_, until| view.now.wall < *until);
    round.next.hosts = Some(record);
}

/// Whether `ip` belongs to the host that connects from `source`. With SLAAC, a host connects from another IPv6 address of its
/// subnet. That counts only for the address of a monitor or an OSD.
fn is_host_of(view: &View<'_>, ip: IpAddr, source: IpAddr) -> bool {
    let (IpAddr::V6(own), IpAddr::V6(from)) = (ip, source) else { return ip == source };
    let monitors = view.monmap().mons.values().map(|it| &it.addrs);
    let osds = view.maps.osd.map.existing().filter(|(_, osd)| osd.is_up()).map(|(_, osd)| &osd.addrs.client);
    own == from
        || own.segments()[..4] == from.segments()[..4]
            && monitors.chain(osds).flat_map(ips).any(|it| it == ip)
}

/// Stores the record in the value that replaces an MDS on a silent host, whatever has caused that.
pub(super) fn encode(round: &mut Round<'_>, value: &mut Transaction) {
    let (view, mut record) = (round.view, round.next.hosts.take());
    if let Some(next) = round.next.fs.map.as_ref().filter(|_| view.host_failure_timeout().is_some()) {
        let silent = round.live.hosts.watch.unanswering();
        for (id, fs) in &view.maps.fs.map.filesystems {
            if fs.mds_map.holders().any(|mds| is_on(&mds.addrs, &silent) && next.daemon(mds.gid).is_none()) {
                let until = view.now.wall.to_duration().saturating_add(fs::caps_lifetime(&view, &fs.mds_map));
                let record = record.get_or_insert_with(|| Record::clone(&view.maps.hosts));
                record.caps_valid_until.insert(*id, UTime::from_duration(until));
            }
        }
    }
    if let Some(record) = record.filter(|record| *record != *view.maps.hosts) {
        value.put(OWN_PREFIX, KEY, record.to_bytes());
    }
}
