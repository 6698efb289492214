//! The next map, as operations of this round see and change it.

use std::sync::Arc;

use bytes::Bytes;
use mon_osdmap::crush::CrushMap;
use mon_osdmap::{Incremental, OsdMap, Pending};

use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::request::{Answer, Prepared};

impl<'a> Round<'a> {
    /// The committed map.
    pub(crate) fn osdmap(&self) -> &'a OsdMap {
        &self.view.maps.osd.map
    }

    /// The next map. Whoever changes it ends with [`changed`] or [`announce`].
    pub(crate) fn next_osdmap(&mut self) -> Pending<'_> {
        let base = &self.view.maps.osd.map;
        let next = self.next.osd.inc.get_or_insert_with(|| Incremental::after(base).into());
        Pending::new(base, Arc::make_mut(next))
    }

    /// The next CRUSH map.
    pub(crate) fn next_crush(&self) -> &CrushMap {
        self.next.osd.crush.as_ref().unwrap_or(&self.view.maps.osd.map.crush)
    }
}

/// Sets the next CRUSH map, which makes an epoch even where it is the same.
pub(in crate::service::osd) fn set_crush(round: &mut Round<'_>, crush: CrushMap) {
    round.next.osd.crush = Some(crush.into());
    announce(round);
}

/// There will be a next epoch, whatever is in it.
pub(in crate::service::osd) fn announce(round: &mut Round<'_>) {
    if round.next.osd.inc.is_none() {
        let _ = round.next_osdmap();
    }
    round.next.osd.is_due = true;
}

/// A command that changed the next map, with its answer.
pub(in crate::service::osd) fn changed(round: &mut Round<'_>, message: impl Into<String>) -> Prepared {
    changed_with(round, message, Bytes::new())
}

/// The same with output.
pub(in crate::service::osd) fn changed_with(
    round: &mut Round<'_>,
    message: impl Into<String>,
    output: impl Into<Bytes>,
) -> Prepared {
    announce(round);
    Prepared::changed(CommandReply::output(output).saying(message))
}

/// A message that changed the next map: its sender is told of that from an epoch on.
pub(in crate::service::osd) fn changed_for(round: &mut Round<'_>, from: mon_types::id::MapEpoch) -> Prepared {
    announce(round);
    Prepared::Changed(Answer::OsdMaps(from))
}
