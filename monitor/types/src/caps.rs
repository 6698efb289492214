//! Monitor caps (`MonCap`).
//!
//! ```text
//! MonCap: ENCODE(4,4){ string text }
//! ```
//!
//! A capability is a list of grants. Grants accumulate: a request is allowed as soon as the grants seen so far
//! cover all the access that it needs. `parse` parses the text, and `profile` expands the named profiles.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::ops::{BitOr, BitOrAssign};

use compact_str::CompactString;
use regex_lite::Regex;

use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::entity::EntityName;
use crate::release::Release;

mod arguments;
mod cursor;
mod file_systems;
mod mds;
mod osd;
mod parse;
mod profile;
mod syntax;

pub use arguments::arguments;
pub use mds::MdsGrant;
pub use osd::{OsdGrant, PoolTag};
pub use profile::is_known_profile;
pub use syntax::{CapError, ImportCheck, check, check_import};

/// A monitor capability: its text and the parsed grants.
///
/// Invalid text grants nothing. It is kept, because it is stored and forwarded unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MonCap {
    text: CompactString,
    grants: Cow<'static, [Grant]>,
}

/// The caps of most writers. They accompany each forwarded command, so they are neither parsed nor copied.
const ALLOW_ALL: &str = "allow *";
static ALL: [Grant; 1] =
    [Grant { scope: Scope::Blanket { access: Access::ANY, fs_name: None }, network: None }];

/// One `allow ...` of a capability.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    /// The operations that the grant allows.
    pub scope: Scope,
    /// The network that the peer must be in, if any.
    pub network: Option<Network>,
}

/// The operations that a grant allows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// Every service but `config-key`.
    Blanket {
        /// The access level. [`Access::ANY`] without `fs_name` allows everything, including `config-key`.
        access: Access,
        /// `fsname=`: the only file system that the entity may see.
        fs_name: Option<String>,
    },
    /// One service, such as `osd` or `config-key`.
    Service {
        /// The service name.
        service: String,
        access: Access,
    },
    /// One command, with constraints on its arguments.
    Command {
        /// The command's prefix, such as `config-key get`.
        command: String,
        /// A constrained argument must be present and match.
        args: BTreeMap<String, Constraint>,
    },
    /// A named set of grants.
    Profile(String),
}

/// A set of read, write and execute permissions.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Access(u8);

/// A constraint on a command argument.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Constraint {
    /// The argument equals this text.
    Equal(String),
    /// The argument starts with this text.
    Prefix(String),
    /// The whole argument matches this regular expression. An invalid expression matches nothing.
    Regex(String),
}

/// A `network` clause, as written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Network(pub String);

/// The error for invalid caps.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{text}' is not a capability for {service}: syntax error at '{rest}'")]
pub struct BadCap {
    /// The kind of daemon that the capability is for.
    pub service: &'static str,
    pub text: String,
    /// The text from the first position that fails to parse.
    pub rest: String,
}

/// A request to check against caps.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    /// The requester.
    pub entity: &'a EntityName,
    /// The service that the operation belongs to.
    pub service: &'a str,
    /// The command's prefix, or empty if the operation is not a command.
    pub command: &'a str,
    /// The command's arguments as text.
    pub args: &'a BTreeMap<String, String>,
    /// The access that the operation needs.
    pub need: Access,
    /// The peer's IP address.
    pub addr: Option<IpAddr>,
    /// The release whose profiles apply.
    pub release: Release,
}

impl Access {
    /// No access.
    pub const NONE: Self = Self(0);
    pub const READ: Self = Self(1);
    pub const WRITE: Self = Self(2);
    /// Execute, mostly needed by operations on keys.
    pub const EXECUTE: Self = Self(4);
    /// Read, write and execute.
    pub const ALL: Self = Self(7);
    /// `*`, which grants more than `rwx`.
    pub const ANY: Self = Self(0xff);

    /// Returns whether this access includes all of `other`.
    #[must_use]
    pub fn covers(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Parses a command table's permission column, such as `rw`. Returns `None` for other letters.
    #[must_use]
    pub fn from_letters(text: &str) -> Option<Self> {
        text.chars().try_fold(Self::NONE, |access, letter| {
            Some(
                access
                    | match letter {
                        'r' => Self::READ,
                        'w' => Self::WRITE,
                        'x' => Self::EXECUTE,
                        _ => return None,
                    },
            )
        })
    }
}

impl BitOr for Access {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for Access {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::ANY {
            return f.write_str("*");
        }
        for (bit, letter) in [(Self::READ, "r"), (Self::WRITE, "w"), (Self::EXECUTE, "x")] {
            if self.covers(bit) {
                f.write_str(letter)?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Access({self})")
    }
}

impl MonCap {
    /// Returns the caps `allow *`.
    #[must_use]
    pub fn allow_all() -> Self {
        Self { text: CompactString::const_new(ALLOW_ALL), grants: Cow::Borrowed(&ALL) }
    }

    /// Returns the original text.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the grants in order.
    #[must_use]
    pub fn grants(&self) -> &[Grant] {
        &self.grants
    }

    /// Returns whether the caps allow the request.
    #[must_use]
    pub fn allows(&self, request: &Request<'_>) -> bool {
        let mut granted = Access::NONE;
        for grant in self.grants() {
            if grant.network.as_ref().is_some_and(|network| !network.contains(request.addr)) {
                continue;
            }
            if grant.is_allow_all() {
                return true;
            }
            granted |= grant.scope.allowed(request);
            if granted.covers(request.need) {
                return true;
            }
        }
        false
    }

    /// Returns whether the caps allow every request from any network: `allow *`.
    #[must_use]
    pub fn is_unlimited(&self) -> bool {
        self.grants.iter().any(|grant| grant.network.is_none() && grant.is_allow_all())
    }
}

impl Grant {
    fn is_allow_all(&self) -> bool {
        matches!(self.scope, Scope::Blanket { access: Access::ANY, fs_name: None })
    }
}

/// This service holds secrets, so only `*` or an explicit service or command grant gives access to it.
const SERVICE_CONFIG_KEY: &str = "config-key";

impl Scope {
    fn allowed(&self, request: &Request<'_>) -> Access {
        match self {
            Self::Blanket { .. } if request.service == SERVICE_CONFIG_KEY => Access::NONE,
            Self::Blanket { access, .. } => *access,
            Self::Service { service, access } if service == request.service => *access,
            Self::Command { command, args } if command == request.command => {
                let matches = |(name, constraint): (&String, &Constraint)| {
                    request.args.get(name).is_some_and(|value| constraint.matches(value))
                };
                if args.iter().all(matches) { Access::ALL } else { Access::NONE }
            }
            Self::Service { .. } | Self::Command { .. } => Access::NONE,
            Self::Profile(name) => profile::expand(name, request.entity, request.release)
                .iter()
                .fold(Access::NONE, |access, scope| access | scope.allowed(request)),
        }
    }
}

impl Constraint {
    fn matches(&self, value: &str) -> bool {
        match self {
            Self::Equal(text) => value == text,
            Self::Prefix(text) => value.starts_with(text.as_str()),
            Self::Regex(text) => {
                // Unbalanced parentheses would escape the anchors.
                let is_valid = !has_class_escape(text) && Regex::new(text).is_ok();
                is_valid && Regex::new(&format!("^(?:{text})$")).is_ok_and(|regex| regex.is_match(value))
            }
        }
    }
}

/// Returns whether a pattern has an escape such as `\d`. Ceph uses POSIX extended expressions, in which those match
/// nothing.
fn has_class_escape(pattern: &str) -> bool {
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        if character == '\\' && characters.next().is_some_and(|next| next.is_ascii_alphanumeric()) {
            return true;
        }
    }
    false
}

impl Network {
    /// Returns whether `addr` is in the network. Returns false for `None`, and if the clause is not `ADDRESS/BITS`.
    /// As in Ceph, an address in brackets is invalid, and more bits than the address has mean all of them.
    #[must_use]
    pub fn contains(&self, addr: Option<IpAddr>) -> bool {
        let inside = || {
            let (base, bits) = self.0.split_once('/')?;
            let bits: u32 = bits.parse().ok()?;
            let base: IpAddr = base.parse().ok()?;
            Some(match (base, addr?.to_canonical()) {
                (IpAddr::V4(base), IpAddr::V4(addr)) => {
                    (base.to_bits() ^ addr.to_bits()).checked_shr(32 - bits.min(32)).unwrap_or(0) == 0
                }
                (IpAddr::V6(base), IpAddr::V6(addr)) => {
                    (base.to_bits() ^ addr.to_bits()).checked_shr(128 - bits.min(128)).unwrap_or(0) == 0
                }
                _ => false,
            })
        };
        inside().unwrap_or(false)
    }
}

impl fmt::Display for MonCap {
    /// Formats the grants in canonical form, which parses to the same grants.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, grant) in self.grants.iter().enumerate() {
            write!(f, "{}{grant}", if i == 0 { "" } else { ", " })?;
        }
        Ok(())
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("allow ")?;
        match &self.scope {
            Scope::Blanket { access, .. } => write!(f, "{access}")?,
            Scope::Service { service, access } => write!(f, "service {} {access}", Quoted(service))?,
            Scope::Command { command, args } => {
                write!(f, "command {}", Quoted(command))?;
                for (i, (name, constraint)) in args.iter().enumerate() {
                    write!(f, "{}{}", if i == 0 { " with " } else { " " }, Quoted(name))?;
                    match constraint {
                        Constraint::Equal(text) => write!(f, "={}", Quoted(text))?,
                        Constraint::Prefix(text) => write!(f, " prefix {}", Quoted(text))?,
                        Constraint::Regex(text) => write!(f, " regex {}", Quoted(text))?,
                    }
                }
            }
            Scope::Profile(name) => write!(f, "profile {}", Quoted(name))?,
        }
        if let Some(Network(text)) = &self.network {
            write!(f, " network {text}")?;
        }
        if let Scope::Blanket { fs_name: Some(name), .. } = &self.scope {
            write!(f, " fsname={name}")?;
        }
        Ok(())
    }
}

/// A word that is quoted only when it must be.
struct Quoted<'a>(&'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            text if text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_') => {
                f.write_str(text)
            }
            text if text.contains('"') => write!(f, "'{text}'"),
            text => write!(f, "\"{text}\""),
        }
    }
}

impl Encode for MonCap {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 4, 4, |out| self.text.encode(out));
    }
}

impl Decode for MonCap {
    /// Invalid text decodes to a capability without grants, as in ceph-mon.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let text = input.envelope("MonCap", 4, |_, input| input.text())?;
        Ok(text.parse().unwrap_or_else(|_| Self { text: text.into(), ..Self::default() }))
    }
    const SIZE_MIN: usize = 10;
}

#[cfg(test)]
mod tests;
