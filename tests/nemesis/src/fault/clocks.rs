//! Jumps of the monitors' wall clocks.

use std::time::{Duration, SystemTime};

use anyhow::Result;
use moncluster_wait as wait;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;

use crate::cluster::Cluster;

/// Tolerance in seconds between a clock and the time that it was set to.
const CLOCK_TOLERANCE_S: i64 = 4;

/// Returns whether a monitor's clock is off by `offset` seconds.
pub(crate) fn has_offset(cluster: &Cluster, index: usize, offset: i64) -> bool {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let wanted = now.as_secs() as i64 + offset;
    let status = cluster.monitors[index].status(&cluster.network).ok();
    let shown = status.and_then(|status| status["wall_clock"].as_i64());
    shown.is_some_and(|shown| (shown - wanted).abs() <= CLOCK_TOLERANCE_S)
}

/// Sets some clocks wrong. Returns the monitors' indexes with their offsets in seconds, and a description.
pub(super) fn skew(cluster: &mut Cluster, rng: &mut ChaCha12Rng) -> Result<(Vec<(usize, i64)>, String)> {
    let mut all: Vec<usize> = (0..cluster.monitors.len()).collect();
    all.shuffle(rng);
    let count = rng.random_range(1..=all.len());
    let offsets: Vec<(usize, i64)> = all[..count]
        .iter()
        .map(|index| {
            let far = [20..60, 60..3600, 3600..86_400 * 30].choose(rng).cloned().unwrap_or(20..60);
            let seconds = rng.random_range(far);
            (*index, if rng.random() { seconds } else { -seconds })
        })
        .collect();
    for (index, offset) in &offsets {
        cluster.monitors[*index].set_clock(*offset)?;
    }
    let mut what: Vec<String> = offsets
        .iter()
        .map(|(index, offset)| format!("clock of {} off by {offset} s", cluster.monitors[*index].name))
        .collect();
    // Starting with a wrong clock is a different case from seeing it jump.
    let (restarted, _) = offsets[0];
    if rng.random() {
        cluster.monitors[restarted].process.signal(Signal::KILL)?;
        cluster.monitors[restarted].process.reap()?;
        cluster.start(restarted)?;
        what.push(format!("{} restarted", cluster.monitors[restarted].name));
    }
    Ok((offsets, what.join(", ")))
}

/// Corrects these monitors' clocks, and waits until they show it.
pub(crate) fn correct(cluster: &Cluster, victims: &[usize]) -> Result<()> {
    victims.iter().try_for_each(|index| cluster.monitors[*index].set_clock(0))?;
    wait::until("the clocks to be right again", Duration::from_secs(30), || {
        Ok(victims.iter().all(|index| has_offset(cluster, *index, 0)).then_some(()))
    })
}
