//! Decides which backups are deleted.

use std::collections::BTreeSet;

use crate::Name;

/// Ceph's `mon_backup_keep_*`. A backup stays if any of the rules keeps it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// The number of newest backups to keep.
    pub last: usize,
    /// The number of hours for which the newest backup is kept. Hours without a backup do not count.
    pub hourly: usize,
    /// The number of days (UTC) for which the newest backup is kept. Days without a backup do not count.
    pub daily: usize,
}

impl Retention {
    /// Returns the backups to delete after `new` was written. Backups of other monitors and clusters are kept, and
    /// so is `new`, even if the clock was set back.
    #[must_use]
    pub fn expired(&self, all: impl IntoIterator<Item = Name>, new: &Name) -> Vec<Name> {
        let is_own = |name: &Name| name.fsid == new.fsid && name.monitor == new.monitor;
        let own: BTreeSet<Name> = all.into_iter().filter(is_own).collect();
        let (mut hours, mut days) = (BTreeSet::new(), BTreeSet::new());
        let mut expired = Vec::new();
        for (index, name) in own.into_iter().rev().enumerate() {
            let second = name.created.as_second();
            let is_hourly = hours.len() < self.hourly && hours.insert(second / 3600);
            let is_daily = days.len() < self.daily && days.insert(second / 86_400);
            if index >= self.last && !is_hourly && !is_daily && name != *new {
                expired.push(name);
            }
        }
        expired
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    fn at(minute: i64, monitor: &str) -> Name {
        Name {
            created: Timestamp::from_second(minute * 60).unwrap(),
            fsid: "f".into(),
            monitor: monitor.into(),
        }
    }

    #[test]
    fn keeps_the_last_and_the_newest_of_hours_and_days() {
        let retention = Retention { last: 2, hourly: 3, daily: 3 };
        let mut all = vec![at(0, "b")];
        for minute in (0..5 * 1440).step_by(20) {
            all.push(at(minute, "a"));
            let expired = retention.expired(all.clone(), &at(minute, "a"));
            all.retain(|name| !expired.contains(name));
        }
        let own = [4300, 5740, 7060, 7120, 7160, 7180].map(|minute| at(minute, "a"));
        assert_eq!(all, [&[at(0, "b")][..], &own].concat());
    }

    #[test]
    fn the_new_backup_stays_when_the_clock_was_set_back() {
        let retention = Retention { last: 1, hourly: 0, daily: 0 };
        assert_eq!(retention.expired([at(1, "a"), at(8, "a"), at(9, "a")], &at(1, "a")), [at(8, "a")]);
    }
}
