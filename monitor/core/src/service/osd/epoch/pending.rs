//! The pending OSD map, which the operations of a round read and modify.

use std::sync::Arc;

use bytes::Bytes;
use mon_osdmap::crush::CrushMap;
use mon_osdmap::{Incremental, OsdMap, Pending};

use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::request::{Answer, Prepared};

impl<'a> Round<'a> {
    /// Returns the committed map.
    pub(crate) fn osdmap(&self) -> &'a OsdMap {
        &self.view.maps.osd.map
    }

    /// Returns the pending map. A caller that modifies it must then call [`changed`] or [`request_epoch`].
    pub(crate) fn next_osdmap(&mut self) -> Pending<'_> {
        let base = &self.view.maps.osd.map;
        let next = self.next.osd.inc.get_or_insert_with(|| Incremental::after(base).into());
        Pending::new(base, Arc::make_mut(next))
    }

    /// Returns the pending CRUSH map.
    pub(crate) fn next_crush(&self) -> &CrushMap {
        self.next.osd.crush.as_ref().unwrap_or(&self.view.maps.osd.map.crush)
    }
}

/// Sets the pending CRUSH map. This creates an epoch even if the map is unchanged.
pub(in crate::service::osd) fn set_crush(round: &mut Round<'_>, crush: CrushMap) {
    round.next.osd.crush = Some(crush.into());
    request_epoch(round);
}

/// Ensures that this round proposes a new epoch, even an empty one.
pub(crate) fn request_epoch(round: &mut Round<'_>) {
    if round.next.osd.inc.is_none() {
        let _ = round.next_osdmap();
    }
    round.next.osd.needs_epoch = true;
}

/// Requests a new epoch, and builds the reply of the command that changed the pending map.
pub(in crate::service::osd) fn changed(round: &mut Round<'_>, message: impl Into<String>) -> Prepared {
    changed_with_output(round, message, Bytes::new())
}

/// Like [`changed`], with command output.
pub(in crate::service::osd) fn changed_with_output(
    round: &mut Round<'_>,
    message: impl Into<String>,
    output: impl Into<Bytes>,
) -> Prepared {
    request_epoch(round);
    Prepared::changed(CommandReply::output(output).with_message(message))
}

/// Requests a new epoch for a message that changed the pending map. Its sender receives the maps from epoch `from`
/// on.
pub(in crate::service::osd) fn changed_sending_maps(
    round: &mut Round<'_>,
    from: mon_types::id::MapEpoch,
) -> Prepared {
    request_epoch(round);
    Prepared::Changed(Answer::OsdMaps(from))
}
