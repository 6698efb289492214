//! Random changes, of the kinds that administrators make.

use rand::RngExt;
use rand::seq::IteratorRandom;
use rand_chacha::ChaCha12Rng;

use super::Situation;
use super::live::{OSDS, PGS};
use super::snapshot::Snapshot;

/// Ceph commands, separated by semicolons.
pub(super) struct Change {
    pub(super) commands: String,
    /// Reverts what `ceph osd undo-to` does not.
    pub(super) inverse: String,
}

pub(super) fn random(rng: &mut ChaCha12Rng, situation: Situation, now: &Snapshot) -> Change {
    let [osd, other] = [(); 2].map(|()| rng.random_range(0..OSDS));
    let pg = format!("1.{:x}", rng.random_range(0..PGS));
    let member = now.up_set(&pg).skip(1).choose(rng).unwrap_or_default();
    let (weight, name) = (f64::from(rng.random_range(0..9)) / 8.0, rng.random::<u32>());
    let mut pick = |words: &'static str| words.split(' ').choose(rng).unwrap_or_default();
    let pool = if situation == Situation::Stretched { "data" } else { pick("data coded") };
    let (domain, flag) = (situation.domain(other), pick("noout noscrub nodeep-scrub nosnaptrim pause"));
    let stop = |osds: String| format!("osd set-group noup {osds}; osd down {osds}");
    let mut placement = vec![
        format!("osd out {osd}"),
        format!("osd out {osd} {other}"),
        format!("osd in {osd} {other}"),
        stop(format!("osd.{osd}")),
        stop(format!("osd.{osd} osd.{other}")),
        format!("osd reweight {osd} {weight}"),
        format!("osd primary-affinity osd.{osd} {weight}"),
        format!("osd crush reweight osd.{osd} {}", weight * 2.0),
        format!("osd crush reweight-subtree h{osd} {weight}"),
        format!("osd crush move h{osd} {domain}"),
        format!("osd crush move h{osd} root=spare"),
        format!("osd crush move {} root=spare", domain.split('=').next_back().unwrap_or_default()),
        format!(
            "osd crush rm-device-class osd.{osd}; osd crush set-device-class {} osd.{osd}",
            pick("ssd hdd")
        ),
        format!("osd crush tunables {}", pick("firefly hammer optimal")),
        format!("osd pg-upmap-items {pg} {member} {other}"),
        format!("osd rm-pg-upmap-items {pg}; osd pg-upmap-items {pg} {member} {other}"),
        format!("osd pool set data size {}", pick("2 3 4")),
        format!("osd pool set {pool} min_size {}", pick("2 3 4")),
        format!("osd pool set data crush_rule {}", pick("hosts fast spare")),
    ];
    if now.has_upmap_primaries {
        placement.push(format!("osd pg-upmap-primary {pg} {member}"));
    }
    // The manager splits PGs only while none is degraded.
    if situation == Situation::Stretched && now.pg_num() < 2 * PGS {
        placement.push(format!("osd pool set data pg_num {}", now.pg_num() + 2));
    }
    let mut changes: Vec<_> = placement.into_iter().map(|commands| (commands, String::new())).collect();
    changes.extend([
        (format!("osd set {flag}"), format!("osd unset {flag}")),
        (
            format!("osd pool set {pool} {} {}", pick("noscrub nodelete recovery_priority"), pick("0 1")),
            String::new(),
        ),
        (
            format!(
                "osd pool create p{name} {0} {0} replicated {1}",
                pick("1 4 8"),
                pick("hosts domains fast spare")
            ),
            format!("osd pool rm p{name} p{name} --yes-i-really-really-mean-it"),
        ),
        (format!("osd pool rename {pool} p{name}"), format!("osd pool rename p{name} {pool}")),
    ]);
    if situation == Situation::NearlyFull {
        let ratios = |kinds: &[&str], ratio: &str| {
            let commands = kinds.iter().map(|kind| format!("osd set-{kind}-ratio {ratio}"));
            (commands.collect::<Vec<_>>().join("; "), String::new())
        };
        changes.push(ratios(&["nearfull", "backfillfull", "full"], pick("0.7 0.92")));
        changes.push(ratios(&[pick("nearfull backfillfull full")], pick("0.7 0.92")));
    }
    let (commands, inverse) = changes.swap_remove(rng.random_range(0..changes.len()));
    Change { commands, inverse }
}
