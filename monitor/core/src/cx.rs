//! The context of one event: the time, the store, and a list for effects.

use mon_types::kv::KvRead;

use crate::effect::Effects;
use crate::now::Now;

pub struct Cx<'a> {
    pub now: Now,
    /// The store. See [`KvRead`] for which writes are visible.
    pub store: &'a dyn KvRead,
    pub out: &'a mut Effects,
}

impl std::fmt::Debug for Cx<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cx").field("now", &self.now).field("out", &self.out).finish_non_exhaustive()
    }
}
