//! Limits for the names that an edit or `osd setcrushmap` adds to the CRUSH map.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::crush::CrushMap;

use crate::command::limits::{NAME_BYTES_MAX, check_length, check_utf8};
use crate::service::Round;
use crate::service::request::Failure;

/// Rejects a map with an invalid name that the pending map does not have. Names that ceph-mon stored stay usable.
pub(in crate::service::osd) fn check_new_names(round: &Round<'_>, crush: &CrushMap) -> Result<(), Failure> {
    let known = LazyCell::new(|| all_names(round.next_crush()));
    let check = |what: &'static str, name: &str| match check_name(what, name) {
        Err(_) if known.contains(name) => Ok(()),
        result => result,
    };
    for (what, names) in other_names(crush) {
        names.values().try_for_each(|name| check(what, name))?;
    }
    for name in crush.names.values() {
        // A shadow's name consists of those of its bucket and its class.
        let is_valid_shadow = name.split_once('~').is_some_and(|(bucket, class)| {
            check("item name", bucket).is_ok() && check("class name", class).is_ok()
        });
        if !is_valid_shadow {
            check("item name", name)?;
        }
    }
    Ok(())
}

fn check_name(what: &'static str, name: &str) -> Result<(), Failure> {
    check_utf8(what, name)?;
    Ok(check_length(what, name.len(), NAME_BYTES_MAX)?)
}

/// Returns the names other than those of items.
fn other_names(crush: &CrushMap) -> [(&'static str, &BTreeMap<i32, String>); 3] {
    [("type name", &crush.types), ("rule name", &crush.rule_names), ("class name", &crush.class_names)]
}

fn all_names(crush: &CrushMap) -> BTreeSet<&str> {
    let others = other_names(crush).into_iter().flat_map(|(_, names)| names.values());
    crush.names.values().chain(others).map(String::as_str).collect()
}
