//! Caps that name file systems: `allow r fsname=a`.

use std::collections::BTreeMap;

use super::{Access, MonCap, Request, Scope};
use crate::entity::EntityName;

impl MonCap {
    /// The file systems that the holder is confined to by `fsname`; none where it may see all.
    #[must_use]
    pub fn confined_to_fs(&self) -> Option<Vec<&str>> {
        let (entity, args) = (EntityName::mon(), BTreeMap::new());
        let look = Request {
            entity: &entity,
            service: "mds",
            command: "",
            args: &args,
            need: Access::READ,
            addr: None,
        };
        let mut names = Vec::new();
        for grant in self.grants() {
            match &grant.scope {
                Scope::Blanket { fs_name: Some(name), .. } => names.push(name.as_str()),
                scope if scope.allowed(&look).covers(Access::READ) => return None,
                Scope::Blanket { .. } | Scope::Service { .. } | Scope::Command { .. } | Scope::Profile(_) => {
                }
            }
        }
        Some(names).filter(|names| !names.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_systems_confine_unless_more_is_allowed() {
        for (text, names) in [
            ("allow r fsname=a", Some(vec!["a"])),
            ("allow r fsname=a, allow rw fsname=b", Some(vec!["a", "b"])),
            ("allow r fsname=a, allow command \"config-key get\"", Some(vec!["a"])),
            ("allow r fsname=a, profile crash", Some(vec!["a"])),
            ("allow r fsname=a, allow r", None),
            ("allow r fsname=a, profile fs-client", None),
            ("allow *", None),
            ("allow service osd r", None),
        ] {
            assert_eq!(text.parse::<MonCap>().unwrap().confined_to_fs(), names, "{text}");
        }
    }
}
