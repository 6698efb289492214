//! The target of a setting: a section, and masks that narrow it down. `osd/host:h1/class:ssd`.

use std::fmt;

use mon_types::release::Release;

/// The section that applies to all entities.
pub const GLOBAL: &str = "global";

/// The types of entities that may have a section, in the order in which `config dump` shows them; `auth` is never
/// shown.
pub(crate) const TYPES: [&str; 6] = ["mon", "mgr", "osd", "mds", "client", "auth"];

/// The daemons and clients that a setting is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// `global`, a type such as `osd`, or a type and an id such as `osd.3`.
    pub section: String,
    pub mask: Mask,
}

/// Restricts a setting to some members of its section.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mask {
    /// A CRUSH bucket type and name: matches only entities below that bucket.
    pub location: Option<(String, String)>,
    /// A device class: matches only OSDs of that class.
    pub device_class: Option<String>,
}

/// An invalid target.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unrecognized config target '{0}'")]
pub struct UnknownTarget(pub String);

impl Target {
    /// Parses the `WHO` of `config set`: parts separated by slashes. The last part of each kind wins.
    ///
    /// # Errors
    /// When a part is neither a mask nor a section.
    pub fn parse(who: &str, release: Release) -> Result<Self, UnknownTarget> {
        let mut target = Self { section: GLOBAL.into(), mask: Mask::default() };
        for part in who.split('/') {
            let part = if release >= Release::Tentacle { part.trim() } else { part };
            let kind = part.split('.').next().unwrap_or(part);
            match part.split_once(':') {
                Some(("class", class)) => {
                    target.mask.device_class = Some(class.to_owned()).filter(|class| !class.is_empty());
                }
                Some((kind, name)) => {
                    target.mask.location = (!kind.is_empty()).then(|| (kind.into(), name.into()));
                }
                None if part == GLOBAL || TYPES.contains(&kind) => target.section = part.into(),
                None => return Err(UnknownTarget(who.into())),
            }
        }
        Ok(target)
    }

    /// Returns the key of an option for this target, without `config/`.
    #[must_use]
    pub fn key(&self, name: &str) -> String {
        let mask = self.mask.to_string();
        let slash = if mask.is_empty() { "" } else { "/" };
        format!("{}{slash}{mask}/{name}", self.section)
    }
}

impl Mask {
    /// Whether the mask matches every entity.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.location.is_none() && self.device_class.is_none()
    }
}

impl fmt::Display for Mask {
    /// Prints the location, then the class, regardless of the input order.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((kind, name)) = &self.location {
            write!(f, "{kind}:{name}")?;
        }
        match &self.device_class {
            Some(class) => write!(f, "{}class:{class}", if self.location.is_some() { "/" } else { "" }),
            None => Ok(()),
        }
    }
}

/// Splits a key without `config/` into target and option name. Names of module options start with `mgr/` and
/// contain slashes.
pub(crate) fn split_key(key: &str) -> (&str, &str) {
    match key.find("/mgr/") {
        Some(slash) => (&key[..slash], &key[slash + 1..]),
        None => key.rsplit_once('/').unwrap_or(("", key)),
    }
}

/// Normalizes an option name: trims whitespace, and replaces each inner run of it with one underscore.
#[must_use]
pub fn option_name(given: &str) -> String {
    let is_space = |c: char| matches!(c, ' ' | '\t'..='\r');
    given.split(is_space).filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_parsing_matches_ceph_mon() {
        let cases = [
            ("global", Some("global/x")),
            ("osd", Some("osd/x")),
            ("osd.3", Some("osd.3/x")),
            ("osd.nope", Some("osd.nope/x")),
            ("osd.", Some("osd./x")),
            ("osd.*", Some("osd.*/x")),
            ("auth", Some("auth/x")),
            ("osd/mon", Some("mon/x")),
            ("class:ssd", Some("global/class:ssd/x")),
            ("osd/class:ssd/host:h1", Some("osd/host:h1/class:ssd/x")),
            ("class:hdd/osd/class:ssd", Some("osd/class:ssd/x")),
            ("osd/class:", Some("osd/x")),
            ("osd/host:", Some("osd/host:/x")),
            ("osd/:h1", Some("osd/x")),
            ("osd/bogus:b", Some("osd/bogus:b/x")),
            ("rgw", None),
            ("osd*", None),
            ("Osd", None),
            ("", None),
            ("osd/", None),
        ];
        for release in Release::ALL {
            for (who, key) in cases {
                let read = Target::parse(who, release).ok().map(|target| target.key("x"));
                assert_eq!(read.as_deref(), key, "{release} {who:?}");
            }
        }
        // Before Ceph 20, blanks are part of the name.
        assert_eq!(Target::parse(" osd ", Release::Reef), Err(UnknownTarget(" osd ".into())));
        assert!(Target::parse(" osd ", Release::Tentacle).is_ok());
        let masked = |release| Target::parse("osd/ class:ssd", release).map(|target| target.key("x"));
        assert_eq!(masked(Release::Reef), Ok("osd/ class:ssd/x".into()));
        assert_eq!(masked(Release::Tentacle), Ok("osd/class:ssd/x".into()));
    }

    #[test]
    fn names_of_module_options_keep_their_slashes() {
        assert_eq!(split_key("mgr/mgr/balancer/active"), ("mgr", "mgr/balancer/active"));
        assert_eq!(split_key("osd/class:ssd/debug_ms"), ("osd/class:ssd", "debug_ms"));
        assert_eq!(split_key("debug_ms"), ("", "debug_ms"));
    }

    #[test]
    fn names_may_have_blanks() {
        assert_eq!(option_name(" mon allow \t pool delete\n"), "mon_allow_pool_delete");
        assert_eq!(option_name("mon-allow-pool-delete"), "mon-allow-pool-delete");
    }
}
