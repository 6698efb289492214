//! A monitor's view of its options, for `config get`, `config show`, `config diff` and the manager.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::{HIDDEN, Options, canonical_name};
use crate::opt;
use crate::row::Kind;
use crate::table::Table;

impl Options {
    /// Returns the names of the release's options and of moncluster's own.
    #[must_use]
    pub fn names(&self) -> BTreeSet<&'static str> {
        Table::of(self.release()).all().map(|spec| spec.name).chain(opt::rows().map(|row| row.name)).collect()
    }

    /// Returns the effective value as Ceph prints it; `None` for an unknown option.
    #[must_use]
    pub fn show(&self, name: &str) -> Option<String> {
        let name = canonical_name(name)?;
        Some(hide(name, self.value(name)?))
    }

    /// Returns the monitor's name and cluster, and then every option with its value.
    pub fn show_all(&self) -> impl Iterator<Item = (&str, String)> {
        let who = self.who();
        let identity = [("name", format!("mon.{}", who.id)), ("cluster", who.cluster.clone())];
        identity.into_iter().chain(self.names().into_iter().filter_map(|name| Some((name, self.show(name)?))))
    }

    /// Returns the names of the options that any source sets.
    pub fn names_set(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.values.keys().copied()
    }

    /// Returns an entry of `config diff`: the default, the value from each source, and the effective value.
    #[must_use]
    pub fn diff(&self, name: &str) -> Option<Value> {
        let (name, spec) = (canonical_name(name)?, self.spec(name)?);
        let mut out = Map::new();
        out.insert("default".into(), spec.json(&spec.default_for(false)));
        for (source, text) in self.layers(name) {
            out.insert(source.level().1.into(), spec.json(&hide(name, text)));
        }
        out.insert("final".into(), spec.json(&self.show(name)?));
        Some(out.into())
    }

    /// Returns the values of all options that are set, by [`Source::level`](crate::Source::level).
    #[must_use]
    pub fn levels(&self) -> BTreeMap<String, BTreeMap<i32, String>> {
        let levels =
            |name| self.layers(name).map(|(source, text)| (source.level().0, hide(name, text))).collect();
        let mut all: BTreeMap<_, BTreeMap<_, _>> =
            self.names_set().map(|name| (name.to_owned(), levels(name))).collect();
        all.retain(|_, levels| !levels.is_empty());
        all
    }

    /// Returns the defaults of all options.
    #[must_use]
    pub fn defaults(&self) -> BTreeMap<String, String> {
        let default = |name: &str| Some((name.to_owned(), self.spec(name)?.default_for(false)));
        self.names().into_iter().filter_map(default).collect()
    }
}

fn hide(name: &str, text: String) -> String {
    let is_secret = opt::row(name).is_some_and(|row| row.kind == Kind::Secret);
    if is_secret && !text.is_empty() { HIDDEN.into() } else { text }
}
