//! Features and the release that the map requires of its members.

use mon_types::features::MonFeatures;
use mon_types::id::MapEpoch;
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::monmap::CipherPolicy;
use mon_types::release::{Release, ReleaseNumber};
use serde_json::json;

use super::change::{Change, run_change};
use super::{current, edit};
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read, write};
use crate::service::request::{Call, Errno, Failure};
use crate::service::{Read, Round, log};

pub(super) const COMMANDS: &[Command] = &[
    read("mon feature ls", "list the supported and the required monitor features", ls)
        .xml(Xml::Root("features")),
    write("mon feature set", "add a persistent feature to the monmap", |round, call| {
        run_change(round, call, set)
    }),
];

/// Raises the requirements when a complete quorum meets them, as in Ceph. A new cluster starts with those of its first
/// quorum, whatever `monmaptool` has put into the map.
pub(super) fn raise_requirements(round: &mut Round<'_>) {
    let Some(quorum) = round.view.quorum else { return };
    let is_new = round.view.monmap().epoch == MapEpoch(0);
    let map = current(round);
    if !quorum.is_leader || (quorum.members.len() != map.size() && !is_new) {
        return;
    }
    let shown = round.identity.release as u8;
    let release = ReleaseNumber(quorum.release_min.min(shown)).max(map.min_mon_release);
    let mut common = quorum.mon_features & round.identity.mon_features;
    // Taking over a cluster of an earlier point release must not lock out its ceph-mon. A ceph-mon in the quorum that has
    // these features would require them too.
    let enters_tentacle = release >= Release::Tentacle.number() && (is_new || release > map.min_mon_release);
    let is_wanted =
        enters_tentacle || (is_new && map.ciphers.is_some()) || round.identity.enables_point_release_features;
    if quorum.all_moncluster && !is_wanted {
        common = common.without(MonFeatures::OF_POINT_RELEASES);
    }
    let persistent = map.persistent_features | common;
    if persistent == map.persistent_features && release == map.min_mon_release {
        return;
    }
    if release > map.min_mon_release && is_held_back_by_osds(round, release) {
        return;
    }
    require(round, persistent);
    edit(round).min_mon_release = release;
}

fn require(round: &mut Round<'_>, features: MonFeatures) {
    let map = edit(round);
    map.persistent_features = map.persistent_features | features;
    if features.contains(MonFeatures::CEPHX_AUTH_AES256K) {
        map.ciphers.get_or_insert_with(CipherPolicy::upgraded);
    }
}

/// OSDs of `release` cannot boot while `require_osd_release` is more than two releases older. Warns once per quorum.
fn is_held_back_by_osds(round: &mut Round<'_>, release: ReleaseNumber) -> bool {
    let osds = &round.view.maps.osd.map;
    let required = osds.require_osd_release;
    if required.can_upgrade_to(release) || osds.existing().next().is_none() {
        return false;
    }
    if !std::mem::replace(&mut round.live.monmap.warned_of_osd_release, true) {
        let text = format!(
            "min_mon_release is not raised to {release}: require_osd_release is {required}, more than two releases older; \
             upgrade the OSDs and run 'ceph osd require-osd-release {}'",
            ReleaseNumber(release.0 - 2)
        );
        log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
    }
    true
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = call.arguments.text("feature_name").unwrap_or_default();
    let supported = round.identity.mon_features;
    let feature = (0..u64::BITS)
        .map(|bit| MonFeatures(1 << bit))
        .find(|feature| supported.contains(*feature) && feature.names().next() == Some(name));
    let Some(feature) = feature else {
        return Err(Failure::refused(Errno::ENOENT, format!("unknown feature '{name}'")));
    };
    if !call.arguments.switch("yes_i_really_mean_it") {
        let text = "a feature cannot be unset again: add --yes-i-really-mean-it";
        return Err(Failure::refused(Errno::EPERM, text));
    }
    if current(round).persistent_features.contains(feature) {
        return Ok(Change::None(format!("feature '{feature}' already set on monmap")));
    }
    if !round.quorum.is_some_and(|quorum| quorum.mon_features.contains(feature)) {
        let text = format!("not every member of the quorum has feature '{name}'");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    require(round, feature);
    Ok(Change::Done(format!("setting feature '{feature}'")))
}

fn ls(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let with_value = call.arguments.switch("with_value");
    let supported = read.identity.mon_features;
    let map = read.monmap();
    let names = |features: MonFeatures| -> Vec<String> {
        (0..u64::BITS)
            .map(|bit| MonFeatures(features.0 & 1 << bit))
            .filter(|feature| !feature.is_empty())
            .map(|feature| {
                let name = feature.names().next().unwrap_or_default();
                if with_value { format!("{name}({})", feature.0) } else { name.into() }
            })
            .collect()
    };
    let text = || {
        let line = |what: &str, features| format!("\t{what}: [{}]\n", names(features).join(","));
        let mut out = String::from("all features\n");
        out += &line("supported", supported);
        out += &line("persistent", supported);
        out += &format!("on current monmap (epoch {})\n", map.epoch);
        out += &line("persistent", map.persistent_features);
        out += &line("required", map.required_features());
        out
    };
    let value = || {
        json!({
            "all": { "supported": names(supported), "persistent": names(supported) },
            "monmap": {
                "persistent": names(map.persistent_features),
                "optional": names(map.optional_features),
                "required": names(map.required_features()),
            },
        })
    };
    Ok(CommandReply::output(format::text_or_json(call.arguments.format(), text, value)))
}
