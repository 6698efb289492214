//! OSD caps. OSDs enforce them; the monitor reads them for self-managed snapshots and `fs authorize`.
//!
//! ```text
//! grant = ("allow" spec match | "allow" match spec | "profile" eq word ["pool" ..] ["namespace" ..]) [network]
//! spec  = "*" | "all" | [r][w][x] ["class-read"] ["class-write"] | "class" word [word]
//! match = ["namespace" ..] "tag" word key "=" value | ["pool" ..] ["namespace" ..] ["object_prefix" ..]
//! ```

use super::cursor::Cursor;
use super::{Access, BadCap, Network};
use crate::release::Release;

/// One grant of an OSD cap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OsdGrant {
    /// The grant as it was written.
    pub text: String,
    /// Access to objects, without class methods. For a profile, its access within `pool` and `namespace`.
    pub access: Access,
    pub pool: Option<String>,
    pub namespace: Option<String>,
    pub object_prefix: Option<String>,
    pub tag: Option<PoolTag>,
    pub network: Option<Network>,
}

/// `tag APPLICATION KEY=VALUE`: the pools with this application metadata. Key and value may be `*`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolTag {
    pub application: String,
    pub key: String,
    pub value: String,
}

impl OsdGrant {
    /// Parses an OSD cap.
    ///
    /// # Errors
    /// Fails if an OSD could not parse the text.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, BadCap> {
        Cursor(text).list("osd", grant)
    }

    /// Returns whether the grant allows creating and removing self-managed snapshots in a pool (`None` if the pool does not
    /// exist). As in Ceph's `OSDMonitor`, it must allow writing and either name that pool or have no limit at all. After
    /// Pacific, a grant that is limited only by namespace or object prefix counts for every pool. A tag never counts.
    #[must_use]
    pub fn allows_snapshots(&self, pool: Option<&str>, release: Release) -> bool {
        let is_unlimited = self.namespace.is_none() && self.object_prefix.is_none();
        let in_scope = match &self.pool {
            Some(named) => pool == Some(named),
            None => self.tag.is_none() && (is_unlimited || (pool.is_some() && release >= Release::Reef)),
        };
        in_scope && self.access.covers(Access::WRITE)
    }
}

fn grant(cursor: &mut Cursor<'_>) -> Option<OsdGrant> {
    let start = cursor.0;
    let spec_first = |cursor: &mut Cursor<'_>| {
        cursor.literal("allow")?;
        let access = spec(cursor)?;
        Some(OsdGrant { access, ..limits(cursor) })
    };
    let limits_first = |cursor: &mut Cursor<'_>| {
        cursor.literal("allow")?;
        let limits = limits(cursor);
        Some(OsdGrant { access: spec(cursor)?, ..limits })
    };
    let grant = cursor
        .attempt(spec_first)
        .or_else(|| cursor.attempt(limits_first))
        .or_else(|| cursor.attempt(profile))?;
    let network = cursor.network();
    Some(OsdGrant { text: cursor.since(start).into(), network, ..grant })
}

fn profile(cursor: &mut Cursor<'_>) -> Option<OsdGrant> {
    let access = match cursor.named("profile")?.as_str() {
        "rbd" => Access::ALL,
        "read-write" => Access::READ | Access::WRITE,
        "rbd-read-only" | "read-only" => Access::READ,
        _ => Access::NONE,
    };
    Some(OsdGrant { access, pool: pool(cursor), namespace: namespace(cursor), ..OsdGrant::default() })
}

fn spec(cursor: &mut Cursor<'_>) -> Option<Access> {
    let letters = cursor.attempt(|cursor| {
        cursor.spaces()?;
        cursor.access()
    });
    if letters == Some(Access::ANY) {
        return letters;
    }
    let class_read = cursor.attempt(|cursor| cursor.after_spaces("class-read"));
    let class_write = cursor.attempt(|cursor| cursor.after_spaces("class-write"));
    if letters.is_some() || class_read.is_some() || class_write.is_some() {
        return Some(letters.unwrap_or(Access::NONE));
    }
    cursor.after_spaces("class")?;
    cursor.spaces()?;
    cursor.word()?;
    cursor.attempt(|cursor| {
        cursor.spaces()?;
        cursor.word()
    });
    Some(Access::NONE)
}

/// Parses `match`, all parts of which are optional.
fn limits(cursor: &mut Cursor<'_>) -> OsdGrant {
    let tagged = cursor.attempt(|cursor| {
        let namespace = namespace(cursor);
        Some(OsdGrant { namespace, tag: Some(tag(cursor)?), ..OsdGrant::default() })
    });
    tagged.unwrap_or_else(|| OsdGrant {
        pool: pool(cursor),
        namespace: namespace(cursor),
        object_prefix: cursor.attempt(|cursor| {
            cursor.after_spaces("object_prefix")?;
            cursor.spaces()?;
            cursor.word()
        }),
        ..OsdGrant::default()
    })
}

fn tag(cursor: &mut Cursor<'_>) -> Option<PoolTag> {
    cursor.after_spaces("tag")?;
    cursor.spaces()?;
    let application = cursor.word()?;
    cursor.spaces()?;
    let key = wildcard_or_word(cursor)?;
    cursor.spaces();
    cursor.literal("=")?;
    cursor.spaces();
    Some(PoolTag { application, key, value: wildcard_or_word(cursor)? })
}

fn wildcard_or_word(cursor: &mut Cursor<'_>) -> Option<String> {
    match cursor.literal("*").or_else(|| cursor.literal("all")) {
        Some(()) => Some("*".into()),
        None => cursor.word(),
    }
}

fn pool(cursor: &mut Cursor<'_>) -> Option<String> {
    cursor.attempt(|cursor| {
        cursor.spaces()?;
        cursor.named("pool")
    })
}

fn namespace(cursor: &mut Cursor<'_>) -> Option<String> {
    cursor.attempt(|cursor| {
        cursor.after_spaces("namespace")?;
        cursor.equals_or_spaces()?;
        let name = cursor.quoted().or_else(|| cursor.bare_word())?;
        Some(if cursor.literal("*").is_some() { name + "*" } else { name })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_need_write_access_to_the_named_pool_or_to_all() {
        for (text, allowed) in [
            ("allow *", true),
            ("allow w", true),
            ("allow rw pool=vms", true),
            ("allow pool vms rw", true),
            ("allow r, allow rwx pool=vms namespace=x", true),
            ("allow rw pool=vms object_prefix x", true),
            ("profile rbd", true),
            ("profile rbd pool=vms namespace=x", true),
            ("profile read-write pool vms", true),
            ("allow rx", false),
            ("allow class-write", false),
            ("allow class w", false),
            ("allow rwx pool own", false),
            ("allow * pool=own", false),
            ("allow rw pool=\"own,vms\"", false),
            ("allow r pool w", false),
            ("allow rw namespace=x", false),
            ("allow rw namespace=\"\"", false),
            ("allow rw object_prefix x", false),
            ("allow rw tag cephfs data=a", false),
            ("allow rw tag rbd *=*", false),
            ("profile rbd pool own", false),
            ("profile rbd namespace=x", false),
            ("profile rbd-read-only pool=vms", false),
        ] {
            let grants = OsdGrant::parse_all(text).unwrap();
            assert_eq!(
                grants.iter().any(|grant| grant.allows_snapshots(Some("vms"), Release::Pacific)),
                allowed,
                "{text}"
            );
        }
    }

    /// As on ceph-mon 18.2.7 and 20.2.4.
    #[test]
    fn a_namespace_in_all_pools_allows_snapshots_after_pacific() {
        for (text, allowed) in [
            ("profile rbd namespace=x", true),
            ("allow rw object_prefix x", true),
            ("allow r namespace=x", false),
            ("allow rw pool=own namespace=x", false),
            ("allow rw namespace=x tag rbd k=v", false),
        ] {
            let grants = OsdGrant::parse_all(text).unwrap();
            assert_eq!(grants[0].allows_snapshots(Some("vms"), Release::Reef), allowed, "{text}");
        }
    }

    #[test]
    fn grants_keep_their_text() {
        let grants = OsdGrant::parse_all(" allow rw pool='a,b' ; profile rbd network 10.0.0.0/8").unwrap();
        let texts: Vec<_> = grants.iter().map(|grant| grant.text.as_str()).collect();
        assert_eq!(texts, ["allow rw pool='a,b'", "profile rbd network 10.0.0.0/8"]);
    }
}
