//! Setting tunables profiles, and converting legacy straw buckets.

use crate::crush::bucket::Content;
use crate::crush::{CrushMap, Tunables};

impl CrushMap {
    /// Sets a tunables profile (`osd crush tunables`). Returns `false` for an unknown profile.
    pub fn set_tunables_profile(&mut self, profile: &str) -> bool {
        let straw_calc_version = self.tunables.straw_calc_version;
        self.tunables = match profile {
            "legacy" => Tunables::ARGONAUT,
            "argonaut" => Tunables { straw_calc_version, ..Tunables::ARGONAUT },
            "bobtail" => Tunables { straw_calc_version, ..Tunables::BOBTAIL },
            "firefly" => Tunables { straw_calc_version, ..Tunables::FIREFLY },
            "hammer" => Tunables { straw_calc_version, ..Tunables::HAMMER },
            "jewel" => Tunables { straw_calc_version, ..Tunables::JEWEL },
            "optimal" | "default" => Tunables::default(),
            _ => return false,
        };
        true
    }

    /// Converts straw buckets to straw2 (`osd crush set-all-straw-buckets-to-straw2`). Items keep their weights,
    /// but some data moves.
    pub fn convert_straw_buckets(&mut self) {
        for bucket in self.buckets.iter_mut().flatten() {
            if let Content::Straw { weights, .. } = &mut bucket.content {
                bucket.content = Content::Straw2 { weights: std::mem::take(weights) };
            }
        }
    }
}
