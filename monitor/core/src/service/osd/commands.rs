//! Administrator commands for OSDs. Replies match ceph-mon's exactly, including whitespace, because scripts parse
//! them.

pub(super) mod blocklist;
pub(super) mod flags;
pub(super) mod lifecycle;
pub(super) mod marks;
pub(super) mod requirements;
mod secrets;
pub(super) mod temporary;
pub(super) mod upmap;

use mon_osdmap::{OsdId, PgId};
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
    OsdSelection::Listed(words.into_iter().map(parse_osd).collect())
}

/// Parses `3` or `osd.3`. Returns ceph-mon's error message for anything else.
pub(super) fn parse_osd(word: &str) -> Result<OsdId, String> {
    match parse_osd_number(word) {
        Ok(number) if number >= 0 => Ok(OsdId(number)),
        Ok(number) => Err(format!("invalid osd id{number}")),
        Err(why) => Err(format!("{why}invalid osd id-1")),
    }
}

/// Parses the number in `3` or `osd.3`, without a range check.
pub(in crate::service::osd) fn parse_osd_number(word: &str) -> Result<i32, String> {
    let number = word.strip_prefix("osd.").unwrap_or(word);
    number.parse().map_err(|_| format!("Expected option value to be integer, got '{number}'"))
}
