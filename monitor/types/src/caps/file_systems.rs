//! Caps that name file systems: `allow r fsname=a`.

use std::net::IpAddr;

use super::{Access, MonCap, Scope, profile};
use crate::entity::EntityName;
use crate::release::Release;

impl MonCap {
    /// Returns the file systems that the entity may see, or `None` for all. As in Ceph, one grant without `fsname`
    /// lifts the limit.
    #[must_use]
    pub fn confined_to_fs(&self) -> Option<Vec<&str>> {
        let names = self.grants().iter().map(|grant| match &grant.scope {
            Scope::Blanket { fs_name, .. } => fs_name.as_deref(),
            Scope::Service { .. } | Scope::Command { .. } | Scope::Profile(_) => None,
        });
        names.collect::<Option<Vec<_>>>().filter(|names| !names.is_empty())
    }

    /// Returns whether a grant allows changing the file system `name`. Ceph checks this in addition to the
    /// command's own caps.
    #[must_use]
    pub fn allows_fs_write(&self, entity: &EntityName, addr: Option<IpAddr>, name: &str) -> bool {
        let writes_fs = |scope: &Scope| {
            matches!(scope, Scope::Service { service, access }
                if matches!(service.as_str(), "fs" | "mds") && access.covers(Access::WRITE))
        };
        let mut grants = self.grants().iter();
        grants.any(|grant| {
            let writes = match &grant.scope {
                Scope::Blanket { access, fs_name } => {
                    access.covers(Access::WRITE) && fs_name.as_ref().is_none_or(|own| own == name)
                }
                Scope::Service { access, .. } => access.covers(Access::WRITE),
                Scope::Command { .. } => false,
                // No later release adds such a grant to a profile.
                Scope::Profile(profile) => {
                    profile::expand(profile, entity, Release::Pacific).iter().any(writes_fs)
                }
            };
            writes && grant.network.as_ref().is_none_or(|network| network.contains(addr))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `fs ls` and `fs set` on ceph-mon 18.2.7 and 20.2.4 with the file systems `a` and `b`.
    #[test]
    fn file_systems_are_shown_and_changed_as_by_ceph_mon() {
        for (text, shown, changed) in [
            ("allow *", None, "ab"),
            ("allow rw fsname=a", Some(vec!["a"]), "a"),
            ("allow * fsname=a", Some(vec!["a"]), "a"),
            ("allow r fsname=a, allow w fsname=b", Some(vec!["a", "b"]), "b"),
            ("allow rw fsname=a, allow r fsname=b", Some(vec!["a", "b"]), "a"),
            ("allow rw fsname=a, allow r", None, "a"),
            ("allow rw fsname=a, profile crash", None, "a"),
            ("allow r fsname=a, allow command \"fs set\"", None, ""),
            ("allow service mds rw", None, "ab"),
            ("profile mgr", None, "ab"),
            ("profile read-write", None, ""),
        ] {
            let cap: MonCap = text.parse().unwrap();
            let writes = |name: &&str| cap.allows_fs_write(&EntityName::mon(), None, name);
            assert_eq!(cap.confined_to_fs(), shown, "{text}");
            assert_eq!(["a", "b"].into_iter().filter(writes).collect::<String>(), changed, "{text}");
        }
    }
}
