//! Validation and effects of `config set`, `config rm` and `config assimilate-conf`.

use mon_types::entity::EntityName;
use mon_types::release::Release;

use crate::change::Pending;
use crate::conf::Conf;
use crate::database::Database;
use crate::lock_out;
use crate::module::Schema;
use crate::opt::{self, Support};
use crate::row::{Row, Update};
use crate::spec::OptionFlags;
use crate::target::{GLOBAL, Target, UnknownTarget, option_name, split_key};
use crate::value::{BadValue, normalize};

/// The error code of a rejected command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    /// EINVAL.
    Invalid,
    /// ERANGE.
    OutOfRange,
    /// ENOENT.
    NotFound,
}

/// Why a command was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refused {
    /// The kind of error.
    pub code: Code,
    /// The message for the client; may be empty.
    pub message: String,
}

impl Refused {
    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self { code: Code::Invalid, message: message.into() }
    }
}

impl From<BadValue> for Refused {
    fn from(bad: BadValue) -> Self {
        let code = if bad.out_of_range { Code::OutOfRange } else { Code::Invalid };
        Self { code, message: bad.to_string() }
    }
}

impl From<UnknownTarget> for Refused {
    fn from(unknown: UnknownTarget) -> Self {
        Self::invalid(unknown.to_string())
    }
}

/// Returns the key and value that `config set WHO NAME VALUE` stores. With `force`, only the target is validated.
///
/// # Errors
/// If the option, the value or the target is invalid.
pub fn set(
    options: &Schema,
    who: &str,
    name: &str,
    value: &str,
    force: bool,
) -> Result<(String, String), Refused> {
    let name = option_name(name);
    let mut value = value.to_owned();
    if !force {
        let unknown = || Refused::invalid(format!("unrecognized config option '{name}'"));
        let option = options.find(&name).ok_or_else(unknown)?;
        value = match own_row(&name) {
            Some(row) => row.normalize(&value, options.release())?,
            None => normalize(&option, &value, options.release())?,
        };
        if option.flags.has_any(OptionFlags::NO_MON_UPDATE) || is_own_and_local(&name) {
            return Err(Refused::invalid(format!("{name} is special and cannot be stored by the mon")));
        }
        if let Some(reason) = lock_out::reason(who, &option, &value) {
            return Err(Refused::invalid(format!("{reason}, or force it")));
        }
    }
    Ok((Target::parse(who, options.release())?.key(&name), value))
}

fn own_row(name: &str) -> Option<&'static Row> {
    opt::row(name).filter(|row| !row.is_cephs)
}

fn is_own_and_local(name: &str) -> bool {
    own_row(name).is_some_and(|row| row.update == Update::Local)
}

/// Returns the notice for the reply to `config set` if a key that targets monitors does not take effect there now.
#[must_use]
pub fn set_notice(key: &str, value: &str, release: Release) -> Option<String> {
    let (who, name) = split_key(key);
    let is_for_monitors = match who.split(['/', '.']).next()? {
        "mon" => true,
        GLOBAL => ["mon_", "paxos_", "ms_mon_"].iter().any(|prefix| name.starts_with(prefix)),
        _ => false,
    };
    match is_for_monitors.then(|| opt::support(name))? {
        Support::NoEffect(reason) => Some(opt::no_effect_notice(name, reason)),
        Support::Honored(row) if row.update == Update::Restart => {
            Some(format!("{name} takes effect when a monitor restarts"))
        }
        Support::Honored(row) => {
            let bad = row.normalize(value, release).err()?;
            Some(format!("moncluster monitors ignore this value of {name}: {}", bad.message))
        }
        Support::OtherDaemon | Support::Unknown => None,
    }
}

/// Returns the key that `config rm WHO NAME` removes, whether or not it exists.
///
/// # Errors
/// If the target is invalid.
pub fn rm(options: &Schema, who: &str, name: &str) -> Result<String, Refused> {
    Ok(Target::parse(who, options.release())?.key(&option_name(name)))
}

/// Parses the `WHO` of `config get`: an entity name, or an entity type without an ID.
///
/// # Errors
/// If the text is neither.
pub fn entity(who: &str) -> Result<EntityName, Refused> {
    let named = who.parse().or_else(|_| format!("{who}.").parse());
    named.map_err(|_| Refused::invalid(format!("unrecognized entity '{who}'")))
}

/// Returns the error of `config reset` for a version that does not exist.
#[must_use]
pub fn no_such_version() -> Refused {
    // The misspelling is Ceph's.
    Refused::invalid(
        "must specify a valid historical version to revert to; see 'ceph config log' for a list of avialable \
         configuration historical versions",
    )
}

/// The result of `config assimilate-conf`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assimilated {
    /// Whether the database changes.
    pub changed: bool,
    /// The settings that were not imported, as `ceph.conf` text.
    pub leftover: String,
    /// The error code to return with the text: set if nothing was imported and the last value was invalid.
    pub refused: Option<Code>,
}

/// Imports the settings of a `ceph.conf` that the database may hold and that do not conflict with it.
pub fn assimilate(pending: &mut Pending, database: &Database, options: &Schema, conf: &Conf) -> Assimilated {
    let (mut taken, mut changed, mut refused) = (false, false, None);
    let mut leftover = String::new();
    for (section, settings) in conf {
        let mut left = String::new();
        for (name, text) in settings.iter().filter(|(name, _)| !name.is_empty()) {
            let local = OptionFlags::NO_MON_UPDATE.with(OptionFlags::CLUSTER_CREATE);
            let option =
                options.find(name).filter(|option| !option.flags.has_any(local) && !is_own_and_local(name));
            let value = option.and_then(|option| {
                let normalized = normalize(&option, text, options.release());
                refused = normalized.as_ref().err().map(|bad| Refused::from(bad.clone()).code);
                normalized.ok().filter(|value| lock_out::reason(section, &option, value).is_none())
            });
            let key = format!("{section}/{name}");
            // Any setting of the option in that section counts, whatever its mask; a section with a mask has none.
            let held = database.section(section).iter().find(|held| held.name == *name);
            let held = held.map(|held| held.value.as_str());
            let held = held.or_else(|| pending.value(database, &key).filter(|_| !section.contains('/')));
            match (value, held) {
                (Some(value), None) => {
                    taken = true;
                    changed |= pending.put(database, &key, Some(value));
                }
                (Some(value), Some(held)) if value == held => {}
                _ => left += &format!("\t{name} = {text}\n"),
            }
        }
        if !left.is_empty() {
            leftover += &format!("\n[{section}]\n{left}");
        }
    }
    Assimilated { changed, leftover, refused: refused.filter(|_| !taken) }
}

#[cfg(test)]
mod tests;
