//! `OSD_FILESTORE`: OSDs with the deprecated backend. Only ceph-mon 17 and 18 have this check.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_osdmap::osd::OsdState;
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::id::MapEpoch;
use mon_types::osd::OsdId;

use crate::effect::Halt;
use crate::service::checks::has_check;
use crate::service::{Round, osd};

/// The leader's cache of OSD backends. An OSD's metadata changes only when it boots.
#[derive(Debug, Default)]
pub(super) struct Backends {
    epoch: MapEpoch,
    /// The epoch in which each OSD booted, and whether it has Filestore.
    osds: BTreeMap<OsdId, (MapEpoch, bool)>,
    count: usize,
}

pub(super) fn check(round: &mut Round<'_>, checks: &mut HealthCheckMap) -> Result<(), Halt> {
    let (view, known) = (round.view, &mut round.live.health.backends);
    if !has_check(view.identity.release, "OSD_FILESTORE") || !view.option(opt::MON_WARN_ON_FILESTORE_OSDS) {
        return Ok(());
    }
    let map = &view.maps.osd.map;
    if known.epoch != map.epoch {
        let mut osds = BTreeMap::new();
        for (id, osd) in map.existing().filter(|(_, osd)| !osd.state.contains(OsdState::DESTROYED)) {
            let backend = match known.osds.get(&id).filter(|(booted, _)| *booted == osd.info.up_from) {
                Some(backend) => *backend,
                None => (
                    osd.info.up_from,
                    osd::metadata_field(&view, id, "osd_objectstore")?.as_deref() == Some("filestore"),
                ),
            };
            osds.insert(id, backend);
        }
        let count = osds.values().filter(|(_, is_filestore)| *is_filestore).count();
        *known = Backends { epoch: map.epoch, osds, count };
    }
    if known.count > 0 {
        let head = format!(
            "{} osd(s) {} running Filestore",
            known.count,
            if known.count == 1 { "is" } else { "are" }
        );
        let check = checks.add("OSD_FILESTORE", Severity::Warning, format!("{head} [Deprecated]"));
        check.count = i64::try_from(known.count).unwrap_or(i64::MAX);
        check
            .detail
            .push(format!("{head}, which is deprecated: redeploy with BlueStore before upgrading to 18"));
    }
    Ok(())
}
