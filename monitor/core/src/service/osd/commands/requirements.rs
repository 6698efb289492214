//! Commands that set the full ratios and the oldest allowed OSD and client releases.

use mon_osdmap::Pending;
use mon_osdmap::features::osd_release;
use mon_osdmap::pool::{CacheMode, Pool};
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::release::{Release, ReleaseNumber};

use crate::effect::CommandReply;
use crate::quorum::QuorumView;
use crate::service::Round;
use crate::service::command::{Command, read, write};
use crate::service::osd::epoch::pending::changed;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write(
        "osd set-nearfull-ratio",
        "set the usage ratio at which an OSD is reported nearfull",
        |round, call| {
            let ratio = ratio_arg(call)?;
            round.next_osdmap().next.new_nearfull_ratio = Some(ratio as f32);
            Ok(changed(round, format!("osd set-nearfull-ratio {ratio}")))
        },
    ),
    write(
        "osd set-backfillfull-ratio",
        "set the usage ratio at which an OSD rejects backfill",
        |round, call| {
            let ratio = ratio_arg(call)?;
            round.next_osdmap().next.new_backfillfull_ratio = Some(ratio as f32);
            Ok(changed(round, format!("osd set-backfillfull-ratio {ratio}")))
        },
    ),
    write(
        "osd set-full-ratio",
        "set the usage ratio at which an OSD is full and writes stop",
        |round, call| {
            let ratio = ratio_arg(call)?;
            round.next_osdmap().next.new_full_ratio = Some(ratio as f32);
            Ok(changed(round, format!("osd set-full-ratio {ratio}")))
        },
    ),
    read(
        "osd get-require-min-compat-client",
        "print the oldest client release that the cluster must support",
        |read, _| {
            let release = read.maps.osd.map.require_min_compat_client;
            Ok(CommandReply::output(format!("{release}\n")))
        },
    ),
    write(
        "osd set-require-min-compat-client",
        "set the oldest client release that the cluster must support",
        set_min_compat_client,
    ),
    write(
        "osd require-osd-release",
        "reject OSDs older than a release, and enable that release's features",
        set_required_osd_release,
    ),
    write("osd set-allow-crimson", "allow experimental Crimson OSDs to boot", |_, _| {
        Err(Failure::refused(Errno::EPERM, CRIMSON_WARNING))
    }),
];

/// ceph-mon also rejects this, unless an experimental setting is on that no cluster with data should have.
const CRIMSON_WARNING: &str = "crimson-osd is experimental and can crash or corrupt data, and allowing it cannot be \
    undone. To allow it, add 'crimson' to \
    enable_experimental_unrecoverable_data_corrupting_features, and pass \
    --yes-i-really-mean-it";

pub(super) const NO_OSDS_UP: &str = "Not advisable to continue since no OSDs are up. Pass --yes-i-really-mean-it if you really wish to continue.";

fn ratio_arg(call: &Call) -> Result<f64, Failure> {
    call.arguments.float("ratio").ok_or_else(|| Failure::refused(Errno::EINVAL, "'ratio' is missing"))
}

/// Looks up a release by name, up to the release that this monitor runs as.
fn parse_release(round: &Round<'_>, name: &str) -> Option<ReleaseNumber> {
    (1..=round.identity.release as u8).map(ReleaseNumber).find(|release| release.name() == name)
}

fn set_min_compat_client(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("version").unwrap_or_default();
    let Some(release) = parse_release(round, name) else {
        return Err(Failure::refused(Errno::EINVAL, format!("version {name} is not recognized")));
    };
    // Earlier commands of this round may have started to use a feature.
    if round.next.osd.needs_epoch && release < round.next_osdmap().require_min_compat_client() {
        return Ok(Prepared::NextRound);
    }
    let needed = round.osdmap().min_compat_client();
    if release < needed {
        let text = format!(
            "osdmap current utilizes features that require {needed}; cannot set require_min_compat_client below that to \
             {release}"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    if !call.arguments.switch("yes_i_really_mean_it") {
        check_connected_clients(round, release)?;
    }
    round.next_osdmap().next.new_require_min_compat_client = Some(release);
    Ok(changed(round, format!("set require_min_compat_client to {release}")))
}

/// Rejects a release that would cut off clients, MDS daemons or managers of any monitor in the quorum.
fn check_connected_clients(round: &Round<'_>, release: ReleaseNumber) -> Result<(), Failure> {
    let by = round.identity.release;
    let needed = Features::of_client_release(release, by);
    let connected = round.live.cluster.combined(round, round.sessions);
    let mut older = Vec::new();
    for wanted in [EntityType::Client, EntityType::Mds, EntityType::Mgr] {
        for (kind, features, count) in
            connected.groups().filter(|(kind, has, _)| *kind == wanted && !has.contains(needed))
        {
            let (shown, missing) = (features.release_shown(by), needed.without(features).0);
            older.push(format!(
                "{count} connected {}(s) look like {shown} (missing {missing:#x})",
                kind.as_str()
            ));
        }
    }
    if older.is_empty() {
        return Ok(());
    }
    let text = format!(
        "cannot set require_min_compat_client to {release}: {}; add --yes-i-really-mean-it to do it anyway",
        older.join("; ")
    );

    Err(Failure::refused(Errno::EPERM, text))
}

fn set_required_osd_release(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("release").unwrap_or_default();
    let Some(release) = parse_release(round, name) else {
        let advice = match name.parse::<Release>() {
            Ok(_) => format!("set mon_release = {name} in the ceph.conf of all monitors, and restart them"),
            Err(_) => "for a release after tentacle, return to ceph-mon with `mon rollback`".into(),
        };
        let text = format!(
            "unrecognized release {name}: the monitors run moncluster at {}; {advice}",
            round.identity.release
        );
        return Err(Failure::refused(Errno::EINVAL, text));
    };
    let now = round.next_osdmap().require_osd_release();
    if release == now {
        return Ok(Prepared::unchanged(CommandReply::default()));
    }
    let confirmed = call.arguments.switch("yes_i_really_mean_it");
    let up = || round.osdmap().existing().filter(|(_, osd)| osd.is_up());
    if up().next().is_none() && !confirmed {
        return Err(Failure::refused(Errno::EPERM, NO_OSDS_UP));
    }
    if release < now {
        let text = "require_osd_release cannot be lowered once it has been set";
        return Err(Failure::refused(Errno::EPERM, text));
    }
    // A monitor outside the quorum may still run the release of the monmap.
    let monmap = round.view.monmap();
    let all_have_it = |quorum: &QuorumView| {
        quorum.release_min >= release.0
            && (quorum.members.len() == monmap.size() || monmap.min_mon_release >= release)
    };
    if !round.view.quorum.is_none_or(all_have_it) {
        return Err(Failure::refused(Errno::EPERM, format!("not all mons are {release}")));
    }
    if up().any(|(_, osd)| osd_release(osd.xinfo.features) < release) && !confirmed {
        return Err(Failure::refused(
            Errno::EPERM,
            format!("not all up OSDs have CEPH_FEATURE_SERVER_{} feature", name.to_uppercase()),
        ));
    }
    round.next_osdmap().next.new_require_osd_release = Some(release);
    if now < OCTOPUS && release >= OCTOPUS {
        convert_pools_for_octopus(&mut round.next_osdmap());
    }
    Ok(changed(round, ""))
}

const OCTOPUS: ReleaseNumber = ReleaseNumber(15);

/// Replaces the cache modes that Octopus (15) has dropped, and empties the pools' own lists of removed snapshots.
fn convert_pools_for_octopus(map: &mut Pending<'_>) {
    let mode_of = |pool: &Pool| match pool.cache_mode {
        CacheMode::Forward => CacheMode::Proxy,
        CacheMode::Readforward => CacheMode::Readproxy,
        kept @ (CacheMode::None
        | CacheMode::Writeback
        | CacheMode::Readonly
        | CacheMode::Readproxy
        | CacheMode::Proxy) => kept,
    };
    let old =
        map.pools().filter(|(_, pool)| mode_of(pool) != pool.cache_mode || !pool.removed_snaps.is_empty());
    for id in old.map(|(id, _)| id).collect::<Vec<_>>() {
        if let Some(pool) = map.pool_mut(id) {
            pool.cache_mode = mode_of(pool);
            pool.removed_snaps = Default::default();
        }
    }
}
