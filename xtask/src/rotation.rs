//! Selects the part of the large suites that a gate run covers. The commit determines it, so every run on a commit
//! is the same, and successive commits cover everything. `cargo xtask soak` runs all parts at once.

use crate::image::git;

/// Number of rotations. It is divisible by both the three releases and the four quarters.
pub(crate) const TURNS: u64 = 12;

/// The rotation of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rotation(pub(crate) u64);

impl Rotation {
    /// Returns the requested rotation, or else that of the commit.
    pub(crate) fn choose(asked: Option<u64>) -> Self {
        Self(asked.unwrap_or_else(|| u64::from(seed()) % TURNS))
    }

    /// Returns whether the item with this index is in the rotation's quarter.
    pub(crate) fn has(self, member: usize) -> bool {
        member as u64 % 4 == self.0 % 4
    }
}

impl std::fmt::Display for Rotation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let last = TURNS - 1;
        write!(f, "rotation {} of 0 to {last}; the same again: cargo xtask test --rotation {0}", self.0)
    }
}

/// Returns the seed of the current commit.
pub(crate) fn seed() -> u32 {
    of_commit(&git(&["rev-parse", "HEAD"]).unwrap_or_default())
}

fn of_commit(hash: &str) -> u32 {
    u32::from_str_radix(hash.get(..8).unwrap_or_default(), 16).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotations_cover_every_item_and_a_commit_determines_one() {
        for member in 0..9 {
            assert_eq!((0..TURNS).filter(|turn| Rotation(*turn).has(member)).count(), 3, "{member}");
        }
        assert_eq!(of_commit("0000000d7c"), 13);
        assert_eq!(of_commit("no commit"), 0);
        assert_eq!(Rotation::choose(Some(7)), Rotation(7));
    }
}
