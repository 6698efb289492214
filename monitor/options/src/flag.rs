//! Options as Ceph's programs and `injectargs` take them: `--name=value`, `--name value`, `--default-name=value`, and for
//! booleans `--name` and `--no-name`. Dashes and underscores in a name are the same.

use std::collections::VecDeque;

use mon_types::release::Release;

use crate::conf::normal_name;
use crate::opt;
use crate::row::Kind;
use crate::spec::OptionType;
use crate::table::Table;

/// One option with its value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flag {
    /// The name, with underscores. It may be unknown.
    pub name: String,
    pub value: String,
    /// Whether the flag was `--default-NAME`.
    pub is_default: bool,
}

impl Flag {
    /// Reads the argument `--{long}`, and takes its value from the following arguments if needed.
    ///
    /// # Errors
    /// When the value is missing.
    pub fn read(long: &str, following: &mut VecDeque<String>) -> Result<Self, String> {
        let (name, attached) = split(long);
        let (name, is_default) =
            name.strip_prefix("default_").map_or((name.as_str(), false), |name| (name, true));
        let flag = |name: &str, value: String| Ok(Self { name: name.into(), value, is_default });
        if let Some(value) = attached {
            return flag(name, value);
        }
        let has_value = match (is_bool(name), name.strip_prefix("no_")) {
            (None, Some(positive)) if is_bool(positive) == Some(true) => {
                return flag(positive, "false".into());
            }
            (Some(false), _) if following.is_empty() => return Err(format!("--{name} needs a value")),
            (Some(false), _) => true,
            (Some(true) | None, _) => following.front().is_some_and(|next| !next.starts_with('-')),
        };
        let value = if has_value { following.pop_front() } else { None };
        flag(name, value.unwrap_or_else(|| "true".into()))
    }
}

/// Splits `name=value` or `name`.
pub(crate) fn split(long: &str) -> (String, Option<String>) {
    match long.split_once('=') {
        Some((name, value)) => (normal_name(name), Some(value.into())),
        None => (normal_name(long), None),
    }
}

/// Whether an option is a boolean; `None` if the option is unknown.
fn is_bool(name: &str) -> Option<bool> {
    let cephs = || Some(Table::find_in_any(Release::Tentacle, name)?.kind == OptionType::Bool);
    opt::row(name).map(|row| row.kind == Kind::Bool).or_else(cephs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings() {
        for (line, expected) in [
            ("mon-lease=3 --x", "mon_lease=3 --x"),
            ("mon_lease 3", "mon_lease=3 "),
            ("osd-pool-default-crush-rule -1", "osd_pool_default_crush_rule=-1 "),
            ("mon-allow-pool-delete --x", "mon_allow_pool_delete=true --x"),
            ("mon-allow-pool-delete false", "mon_allow_pool_delete=false "),
            ("no-mon-allow-pool-delete", "mon_allow_pool_delete=false "),
            ("no-err-to-stderr", "err_to_stderr=false "),
            ("mystery 5", "mystery=5 "),
        ] {
            let mut words: VecDeque<_> = line.split(' ').map(str::to_owned).collect();
            let flag = Flag::read(&words.pop_front().unwrap(), &mut words).unwrap();
            assert_eq!(format!("{}={} {}", flag.name, flag.value, Vec::from(words).join(" ")), expected);
        }
        assert!(Flag::read("mon-lease", &mut VecDeque::new()).is_err());
        assert!(Flag::read("default-mon-lease=3", &mut VecDeque::new()).unwrap().is_default);
    }
}
