//! The stored configuration database, and which settings apply to an entity.

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_types::release::Release;

use crate::module::Schema;
use crate::spec::{OptionFlags, OptionSpec};
use crate::target::{GLOBAL, Mask, TYPES, Target, split_key};
use crate::value;

/// The config-key prefix of the database: `config/SECTION/MASK/OPTION`.
pub const PREFIX: &str = "config/";

/// Options that were renamed in Ceph 16: old name and current name.
const RENAMED: [(&str, &str); 7] = [
    ("mon_osd_blacklist_default_expire", "mon_osd_blocklist_default_expire"),
    ("mon_mds_blacklist_interval", "mon_mds_blocklist_interval"),
    ("mon_mgr_blacklist_interval", "mon_mgr_blocklist_interval"),
    ("rbd_blacklist_on_break_lock", "rbd_blocklist_on_break_lock"),
    ("rbd_blacklist_expire_seconds", "rbd_blocklist_expire_seconds"),
    ("mds_session_blacklist_on_timeout", "mds_session_blocklist_on_timeout"),
    ("mds_session_blacklist_on_evict", "mds_session_blocklist_on_evict"),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The option name.
    pub name: String,
    /// The members of the section that the setting applies to.
    pub mask: Mask,
    pub value: String,
}

/// All settings of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Database {
    /// The stored values, by key without [`PREFIX`].
    stored: Arc<BTreeMap<String, String>>,
    /// The valid settings by section, each sorted by option and then by key.
    sections: BTreeMap<String, Vec<Setting>>,
    /// Stored keys that need repair, with the correct value; `None` to remove the key.
    repairs: BTreeMap<String, Option<String>>,
}

/// A daemon or client whose settings are looked up.
#[derive(Debug, Clone, Copy)]
pub struct Entity<'a> {
    /// The entity name, such as `osd.3`.
    pub name: &'a str,
    /// The CRUSH buckets that contain the entity: name by type.
    pub location: &'a BTreeMap<String, String>,
    /// The device class; empty if there is none.
    pub device_class: &'a str,
    /// The CRUSH bucket types by ID; `osd` is 0.
    pub crush_types: &'a BTreeMap<i32, String>,
}

/// A setting that applies to an entity, and the section that it comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Effective<'a> {
    /// The section, such as `global`, `osd` or `osd.3`.
    pub section: &'a str,
    pub setting: &'a Setting,
}

impl Database {
    /// Parses the stored keys, passed without [`PREFIX`].
    #[must_use]
    pub fn load(stored: BTreeMap<String, String>, options: &Schema) -> Self {
        Self::load_shared(stored.into(), options)
    }

    /// Like [`Database::load`], but shares the stored keys with the caller.
    #[must_use]
    pub fn load_shared(stored: Arc<BTreeMap<String, String>>, options: &Schema) -> Self {
        let mut database = Self { stored: stored.clone(), ..Self::default() };
        for (key, text) in stored.iter() {
            let (who, given_name) = split_key(key);
            let name = RENAMED.iter().find(|(old, _)| *old == given_name).map_or(given_name, |(_, new)| *new);
            let target = match who {
                "" => Target::parse(GLOBAL, options.release()),
                _ => Target::parse(who, options.release()),
            };
            let option = options.find(name).unwrap_or_else(|| OptionSpec::unknown(name));
            let Some(target) = target.ok().filter(|_| !option.flags.has_any(OptionFlags::NO_MON_UPDATE))
            else {
                database.repairs.insert(key.clone(), None);
                continue;
            };
            // Ceph 19 and later do not move a key without a section.
            let moved = who.is_empty() && options.release() < Release::Squid;
            if name != given_name || moved {
                let section = if who.is_empty() { GLOBAL } else { who };
                let place = format!("{section}/{name}");
                database.repairs.insert(key.clone(), None);
                // A value that is already set under the new name is newer.
                if !database.stored.contains_key(&place) {
                    database.repairs.insert(place, Some(text.clone()));
                }
            }
            let value = value::as_loaded(&option, text);
            let setting = Setting { name: name.into(), mask: target.mask, value };
            database.sections.entry(target.section).or_default().push(setting);
        }
        for settings in database.sections.values_mut() {
            settings.sort_by(|one, other| one.name.cmp(&other.name));
        }
        database
    }

    /// Returns the stored value of a key.
    #[must_use]
    pub fn stored(&self, key: &str) -> Option<&str> {
        self.stored.get(key).map(String::as_str)
    }

    /// Returns the changes with which a leader repairs invalid or outdated keys.
    #[must_use]
    pub fn repairs(&self) -> &BTreeMap<String, Option<String>> {
        &self.repairs
    }

    /// Returns the settings of a section.
    #[must_use]
    pub fn section(&self, name: &str) -> &[Setting] {
        self.sections.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the names of all sections that have settings.
    pub(crate) fn sections(&self) -> impl Iterator<Item = &str> {
        self.sections.keys().map(String::as_str)
    }

    /// Returns all settings in the order of `config dump`. The `auth` sections are omitted.
    pub fn in_dump_order(&self) -> impl Iterator<Item = Effective<'_>> {
        let of_type = |kind: &'static str| {
            let one_of_it = move |(section, _): &(&String, _)| {
                section.strip_prefix(kind).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
            };
            self.sections.iter().filter(one_of_it)
        };
        let types = TYPES.into_iter().filter(|kind| *kind != "auth");
        let sections = of_type(GLOBAL).chain(types.flat_map(of_type));
        sections.flat_map(|(section, settings)| {
            settings.iter().map(move |setting| Effective { section, setting })
        })
    }

    /// Returns the settings that apply to an entity, by option.
    ///
    /// Sections apply in order from `global` to the full name, and later ones override earlier ones. There is one
    /// exception, as in ceph-mon: a setting that directly follows a more specific one of the same option is
    /// skipped, even in the next section. Each monitor computes this for its own clients, so all must do it the
    /// same way.
    #[must_use]
    pub fn effective(&self, entity: &Entity<'_>) -> BTreeMap<&str, Effective<'_>> {
        let dots = entity.name.match_indices('.').map(|(place, _)| place).chain([entity.name.len()]);
        let sections = [GLOBAL].into_iter().chain(dots.map(|end| &entity.name[..end]));
        let mut found: BTreeMap<&str, Effective<'_>> = BTreeMap::new();
        let mut last: Option<&Setting> = None;
        for name in sections {
            let Some((section, settings)) = self.sections.get_key_value(name) else { continue };
            for setting in settings.iter().filter(|setting| entity.matches_mask(&setting.mask)) {
                let before = last.filter(|last| last.name == setting.name);
                if before.is_some_and(|before| entity.rank(&before.mask) < entity.rank(&setting.mask)) {
                    continue;
                }
                found.insert(&setting.name, Effective { section, setting });
                last = Some(setting);
            }
        }
        found
    }

    /// Returns the values that are sent to an entity, by option.
    #[must_use]
    pub fn values(&self, entity: &Entity<'_>) -> BTreeMap<String, String> {
        let effective = self.effective(entity).into_iter();
        effective.map(|(name, found)| (name.to_owned(), found.setting.value.clone())).collect()
    }
}

impl Entity<'_> {
    fn matches_mask(&self, mask: &Mask) -> bool {
        let here = mask.location.as_ref().is_none_or(|(kind, name)| self.location.get(kind) == Some(name));
        here && mask.device_class.as_ref().is_none_or(|class| class == self.device_class)
    }

    /// Returns how specific a mask is; lower is more specific. Nearer buckets come first, then device classes, then
    /// no mask.
    fn rank(&self, mask: &Mask) -> i32 {
        let number =
            |kind: &str| self.crush_types.iter().find(|(_, name)| *name == kind).map(|(number, _)| *number);
        let types = i32::try_from(self.crush_types.len()).unwrap_or(i32::MAX - 1);
        let place = mask.location.as_ref().and_then(|(kind, _)| number(kind));
        place.unwrap_or_else(|| types + i32::from(mask.device_class.is_none()))
    }
}

#[cfg(test)]
mod tests;
