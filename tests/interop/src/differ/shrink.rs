//! Reduces a failing run to the steps that it needs, by delta debugging.

use anyhow::Result;

use super::pair::{Difference, Outcome, Pair, Setup};
use super::step::Step;

/// Drops ever smaller runs of steps for as long as the last step shows the same kind of difference, within `budget` reruns.
/// The first attempt drops all steps that `inert` marks.
pub(super) fn shrink(
    setup: Setup<'_>,
    steps: &[Step],
    inert: &[bool],
    found: &Difference,
    budget: usize,
) -> Result<Vec<Step>> {
    let Some((last, before)) = steps.split_last() else { return Ok(Vec::new()) };
    let still_fails = |before: &[Step]| -> Result<bool> {
        let mut pair = Pair::start(setup)?;
        for step in before {
            // Without the dropped steps, a live episode may time out.
            if matches!(pair.run(step), Ok(Outcome::Diverged(_) | Outcome::CephMonCrashed(_)) | Err(_)) {
                return Ok(false);
            }
        }
        Ok(match pair.run(last) {
            Ok(Outcome::RepliesDiffer(again) | Outcome::Diverged(again)) => again.kind() == found.kind(),
            Ok(Outcome::Same { .. } | Outcome::Explained | Outcome::CephMonCrashed(_)) | Err(_) => false,
        })
    };
    let changes: Vec<Step> =
        before.iter().zip(inert).filter(|(_, is_inert)| !**is_inert).map(|(step, _)| step.clone()).collect();
    let start = if still_fails(&changes)? { changes } else { before.to_vec() };
    let mut kept = minimise(start, budget.saturating_sub(1), still_fails)?;
    kept.push(last.clone());
    Ok(kept)
}

fn minimise<T: Clone>(
    mut kept: Vec<T>,
    mut budget: usize,
    mut still_fails: impl FnMut(&[T]) -> Result<bool>,
) -> Result<Vec<T>> {
    let mut length = kept.len();
    while length > 0 {
        // From the end: later steps depend on earlier ones.
        let mut end = kept.len();
        while end > 0 && budget > 0 {
            let start = end.saturating_sub(length);
            let candidate = [&kept[..start], &kept[end..]].concat();
            budget -= 1;
            if still_fails(&candidate)? {
                kept = candidate;
            }
            end = start;
        }
        length = if length == 1 { 0 } else { length.div_ceil(2) };
    }
    Ok(kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_steps_that_the_failure_needs_are_kept() {
        let fails = |steps: &[u32]| Ok([3, 250, 251].iter().all(|needed| steps.contains(needed)));
        assert_eq!(minimise((0..400).collect(), 60, fails).unwrap(), [3, 250, 251]);
    }
}
