//! Ceph's options that services read by their names, through a [`View`](crate::service::View).

use mon_options::{Table, value};
use mon_types::release::Release;

/// Whether services read this option.
#[must_use]
pub fn is_read(name: &str) -> bool {
    mon_options::row(name).is_some()
}

/// An option's default in a release.
#[must_use]
pub fn default_value(release: Release, name: &str) -> Option<String> {
    Table::of(release).find(name).map(|spec| spec.default_for(false))
}

/// A value as the services read it: `5 min` is 300 for them.
///
/// # Errors
/// When the option cannot have it.
pub fn normal_value(release: Release, name: &str, text: &str) -> Result<String, String> {
    match Table::of(release).find(name) {
        Some(option) => value::normalize(&option, text, release).map_err(|bad| bad.to_string()),
        None => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_as_ceph_reads_them() {
        let normal = |name, text| normal_value(Release::Reef, name, text);
        assert_eq!(normal("mon_allow_pool_delete", "1").as_deref(), Ok("true"));
        assert_eq!(normal("osd_pool_default_pg_num", "16").as_deref(), Ok("16"));
        assert!(normal("osd_pool_default_pg_num", "many").is_err());
    }
}
