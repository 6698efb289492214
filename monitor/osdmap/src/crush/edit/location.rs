//! CRUSH locations: `host=a rack=b root=default`.

use std::collections::BTreeMap;
use std::fmt;

use super::is_valid_name;

/// A CRUSH location: bucket names by type name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Location(pub BTreeMap<String, String>);

/// An argument that is not `type=name`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{argument}' is not a valid CRUSH location: use type=name, as in host=a root=default")]
pub struct BadLocation {
    /// The argument.
    pub argument: String,
    /// The location from the preceding arguments. Some commands continue with it.
    pub before: Location,
}

impl Location {
    /// Parses the arguments of a command.
    ///
    /// # Errors
    /// [`BadLocation`] for the first argument that is not of the form `type=name`.
    pub fn parse<S: AsRef<str>>(arguments: &[S]) -> Result<Self, BadLocation> {
        let mut location = Self::default();
        for argument in arguments.iter().map(AsRef::as_ref) {
            match argument.split_once('=') {
                Some((type_name, name)) if !name.is_empty() => {
                    location.0.insert(type_name.into(), name.into());
                }
                _ => return Err(BadLocation { argument: argument.into(), before: location }),
            }
        }
        Ok(location)
    }

    pub(super) fn is_valid(&self) -> bool {
        self.0.iter().all(|(type_name, name)| is_valid_name(type_name) && is_valid_name(name))
    }
}

impl fmt::Display for Location {
    /// Formats the location as `{host=a,root=default}`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs: Vec<_> = self.0.iter().map(|(type_name, name)| format!("{type_name}={name}")).collect();
        write!(f, "{{{}}}", pairs.join(","))
    }
}
