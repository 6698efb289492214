//! Administrator commands for OSDs. Replies match ceph-mon's exactly, including whitespace, because scripts parse
//! them.

pub(super) mod blocklist;
pub(super) mod flags;
pub(super) mod lifecycle;
pub(super) mod marks;
pub(super) mod requirements;
mod secrets;
pub(super) mod temporary;
pub(super) mod undo;
pub(super) mod upmap;

use mon_osdmap::{OsdId, OsdMap, PgId};
use mon_types::features::Features;
use mon_types::release::{Release, ReleaseNumber};

use crate::service::request::{Call, Errno, Failure};
use crate::service::{Round, View};

/// Parses an OSD ID argument. The OSD need not exist.
pub(in crate::service::osd) fn osd_arg(call: &Call, name: &str) -> Result<OsdId, Failure> {
    let number = call.arguments.int(name).and_then(|number| i32::try_from(number).ok());
    number
        .map(OsdId)
        .ok_or_else(|| Failure::refused(Errno::EINVAL, format!("'{name}' is not a valid OSD id")))
}

/// Parses an OSD ID argument, and rejects it unless the OSD exists.
pub(super) fn existing_osd(round: &mut Round<'_>, call: &Call, name: &str) -> Result<OsdId, Failure> {
    let id = osd_arg(call, name)?;
    match round.next_osdmap().exists(id) {
        true => Ok(id),
        false => Err(no_such_osd(id)),
    }
}

pub(super) fn no_such_osd(id: OsdId) -> Failure {
    Failure::refused(Errno::ENOENT, format!("osd.{id} does not exist"))
}

/// Rejects a feature of firefly while older clients are allowed.
fn require_firefly(round: &mut Round<'_>, feature: &str) -> Result<(), Failure> {
    let allowed = round.next_osdmap().require_min_compat_client();
    if allowed.0 == 0 || allowed >= ReleaseNumber(6) {
        return Ok(());
    }
    let text = format!("require_min_compat_client {allowed} < firefly, which is required for {feature}");
    Err(Failure::refused(Errno::EPERM, text))
}

/// Parses the `pgid` argument, and rejects it unless the PG exists.
pub(super) fn existing_pg(view: &View<'_>, call: &Call) -> Result<PgId, Failure> {
    let text = call.arguments.text("pgid").unwrap_or_default();
    let pg: PgId =
        text.parse().map_err(|_| Failure::refused(Errno::EINVAL, format!("invalid pgid '{text}'")))?;
    match view.maps.osd.map.has_pg(pg) {
        true => Ok(pg),
        false => {
            let missing = match view.identity.release {
                Release::Pacific | Release::Quincy => format!("pg {text} does not exist"),
                _ => format!("pgid '{text}' does not exist"),
            };
            Err(Failure::refused(Errno::ENOENT, missing))
        }
    }
}

/// A command's parsed list of OSDs.
pub(super) enum OsdSelection {
    /// All existing OSDs. The reply omits those that need no change.
    All(Vec<OsdId>),
    /// The listed OSDs, with an error message for each word that is not a valid OSD ID.
    Listed(Vec<Result<OsdId, String>>),
}

/// Whether a list means all OSDs. Only its first word can: `osd out 3 all` is a typo, not a request to empty the cluster.
pub(in crate::service::osd) fn is_wildcard(words: &[&str]) -> bool {
    words.first().is_some_and(|word| ["any", "all", "*"].contains(word))
}

/// Parses lists such as `3 osd.4`, `all`, `any` or `*`.
pub(super) fn parse_osd_list(round: &mut Round<'_>, call: &Call) -> OsdSelection {
    let words = call.arguments.texts("ids");
    if is_wildcard(&words) {
        let map = round.next_osdmap();
        let all = (0..map.max_osd() as i32).map(OsdId);
        return OsdSelection::All(all.filter(|id| map.exists(*id)).collect());
    }
    let parse = |word| {
        parse_osd(round.osdmap(), word).map_err(|BadOsdId { why, code }| format!("{why}invalid osd id{code}"))
    };
    OsdSelection::Listed(words.into_iter().map(parse).collect())
}

/// A word that is not an OSD ID.
pub(in crate::service::osd) struct BadOsdId {
    pub(in crate::service::osd) why: String,
    /// The number that some of ceph-mon's replies show in place of the ID.
    code: i32,
}

/// Parses `3` or `osd.3`. As in Ceph, an ID above 65,535 is an error, but here only if no such OSD exists.
pub(in crate::service::osd) fn parse_osd(map: &OsdMap, word: &str) -> Result<OsdId, BadOsdId> {
    let number = word.strip_prefix("osd.").unwrap_or(word);
    let (why, code) = match number.parse().map(OsdId) {
        _ if number.starts_with(['-', '+']) => {
            (format!("expected numerical value, got: {number}"), Errno::EINVAL.code())
        }
        Ok(id) if id.0 <= u16::MAX.into() || map.exists(id) => return Ok(id),
        Ok(id) => (format!("osd id {id} is too large"), Errno::ERANGE.code()),
        Err(_) => (format!("Expected option value to be integer, got '{number}'"), -1),
    };
    Err(BadOsdId { why, code })
}

/// Rejects a change that a monitor of the quorum or a running or booting OSD could not decode or apply.
pub(in crate::service::osd) fn require_cluster_features(
    round: &Round<'_>,
    needed: Features,
) -> Result<(), Failure> {
    let monitors = round.view.quorum.filter(|quorum| !quorum.features.contains(needed));
    let osds =
        round.osdmap().existing().filter(|(_, osd)| osd.is_up() && !osd.xinfo.features.contains(needed));
    let mut lacking = Vec::from_iter(monitors.map(|_| "the monitor cluster".to_owned()));
    lacking.extend(osds.map(|(id, _)| format!("osd.{id}")));
    if let Some(next) = &round.next.osd.inc {
        for (id, xinfo) in &next.new_xinfo {
            if next.new_up_client.contains_key(id) && !xinfo.features.contains(needed) {
                lacking.push(format!("osd.{id}"));
            }
        }
    }
    if lacking.is_empty() {
        return Ok(());
    }
    Err(Failure::refused(
        Errno::EOPNOTSUPP,
        format!("features {} unsupported by: {}", needed.0, lacking.join(", ")),
    ))
}
