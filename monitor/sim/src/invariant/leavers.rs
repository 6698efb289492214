//! A removed monitor exits early only if the others no longer need it: a majority of the new monmap has that monmap
//! on disk, and every value of the removed monitor. It decides by the monmaps in their probe replies, so a
//! committed monmap must be durable by then.

use mon_types::encode::Decode;
use mon_types::id::Version;
use mon_types::kv::KvRead;
use mon_types::message::{Envelope, Message, ProbeOp};
use mon_types::monmap::MonMap;

use super::disks::hash;
use super::{CheckResult, Disk, Invariant, Subject};
use crate::node::index_of;

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Leavers;

impl Invariant for Leavers {
    fn name(&self) -> &'static str {
        "leavers"
    }

    fn sent(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        let Message::Probe(m) = &message.message else { return Ok(()) };
        let Disk { seen, durable } = at.disk();
        // A monmap from a peer, or from an unfinished sync, is passed on before it is written. It does not count
        // without the values.
        if m.op != ProbeOp::Reply || seen.map == durable.map || m.paxos_last_version == Version(0) {
            return Ok(());
        }
        match MonMap::from_bytes(&m.monmap) {
            Ok(map) if map.epoch > durable.map => Err(format!(
                "shows epoch {} of the monmap, and a power cut would leave {}",
                map.epoch, durable.map
            )),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    fn left_early(&mut self, at: &Subject<'_>) -> CheckResult {
        let Some(map) = at.consensus.map(|consensus| consensus.monmap()) else { return Ok(()) };
        let last = at.disk().seen.last;
        // A memory store cannot fail.
        let value = at.store.read("paxos", &last.to_string()).ok().flatten().map_or(0, |value| hash(&value));
        let can_do_without = |name: &&String| {
            let facts = at.disks.of(index_of(name)).durable;
            facts.map >= map.epoch && facts.holds(last, value)
        };
        let able: Vec<&String> = map.ranks.iter().filter(can_do_without).collect();
        match able.len() > map.size() / 2 {
            true => Ok(()),
            false => Err(format!(
                "exits when only {able:?} of {:?} have epoch {} and value {last}",
                map.ranks, map.epoch
            )),
        }
    }
}
