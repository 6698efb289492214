//! All options that a monitor knows: those of its release, its own, and those of manager modules, which a manager reports.

use std::collections::BTreeMap;

use mon_types::release::Release;

use crate::spec::{Level, OptionFlags, OptionSpec, OptionType};
use crate::table::Table;

/// An option of a manager module, as described in the manager map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleOption {
    /// The value type.
    pub kind: OptionType,
    pub level: Level,
    /// The option's flags.
    pub flags: OptionFlags,
    /// The default; empty if the module declares none.
    pub default: String,
    /// The minimum; empty if there is none.
    pub min: String,
    /// The maximum; empty if there is none.
    pub max: String,
    /// The allowed values; empty if unrestricted.
    pub allowed: Vec<String>,
    /// The short description.
    pub desc: String,
    /// The long description.
    pub long_desc: String,
    /// Search tags.
    pub tags: Vec<String>,
    /// Related options.
    pub see_also: Vec<String>,
}

/// The options of a release and of the currently known manager modules.
#[derive(Debug, Clone)]
pub struct Schema {
    release: Release,
    table: &'static Table,
    modules: BTreeMap<String, ModuleOption>,
}

impl Schema {
    /// Creates the schema of a release, without module options.
    #[must_use]
    pub fn new(release: Release) -> Self {
        Self { release, table: Table::of(release), modules: BTreeMap::new() }
    }

    /// Returns the release whose rules apply.
    #[must_use]
    pub fn release(&self) -> Release {
        self.release
    }

    /// Replaces the module options with those of a manager map. Each item is the module, the option name and its
    /// definition.
    pub fn set_modules(&mut self, options: impl IntoIterator<Item = (String, String, ModuleOption)>) {
        self.modules = options
            .into_iter()
            .map(|(module, name, option)| (format!("mgr/{module}/{name}"), option))
            .collect();
    }

    /// Finds an option by its exact name. A module option may target one manager: `mgr/MODULE/MANAGER/OPTION`.
    #[must_use]
    pub fn find<'a>(&'a self, name: &str) -> Option<OptionSpec<'a>> {
        if let Some(option) = self.table.find(name) {
            return Some(option);
        }
        if let Some(row) = crate::opt::row(name).filter(|row| !row.is_cephs) {
            return Some(row.spec(self.release));
        }
        let parts: Vec<_> = name.strip_prefix("mgr/")?.splitn(3, '/').collect();
        let (name, option) = match parts[..] {
            [_, _] => self.modules.get_key_value(name)?,
            [module, _, option] => self.modules.get_key_value(&format!("mgr/{module}/{option}"))?,
            _ => return None,
        };
        Some(option.spec(name))
    }

    /// Returns the names that `config ls` prints, in its order.
    pub fn listed(&self) -> impl Iterator<Item = &str> {
        self.table.listed().chain(self.modules.keys().map(String::as_str))
    }
}

impl ModuleOption {
    fn spec<'a>(&'a self, name: &'a str) -> OptionSpec<'a> {
        let given = |text: &'a String| Some(text.as_str()).filter(|text| !text.is_empty());
        let list = |words: &'a [String]| words.iter().map(String::as_str).collect();
        OptionSpec {
            default: &self.default,
            min: given(&self.min),
            max: given(&self.max),
            allowed: list(&self.allowed),
            flags: self.flags.with(OptionFlags::MGR),
            tags: list(&self.tags),
            see_also: list(&self.see_also),
            desc: &self.desc,
            long_desc: &self.long_desc,
            ..OptionSpec::plain(name, self.kind, self.level)
        }
    }
}

#[cfg(test)]
mod tests;
