//! MDS caps. The MDS enforces them; the monitor reads them for `fs authorize`.
//!
//! ```text
//! cap   = "allow" | grant { "," grant }
//! grant = "allow" spec ["fsname=" ..] ["path=" ..] ["root_squash"] ["uid=" N] ["gids=" N{,N}] [network]
//! spec  = "*" | "all" | r[w[f][p][s]]
//! ```

use std::fmt;

use super::BadCap;
use super::cursor::Cursor;

/// One grant of an MDS cap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MdsGrant {
    /// `r`, `rw`, `rwps`, `*` and so on.
    pub access: String,
    /// `None` for every file system.
    pub fs_name: Option<String>,
    /// `None` for the whole file system.
    pub path: Option<String>,
    pub root_squash: bool,
    /// The `uid`, `gids` and `network` clauses as they were written, with the space before them.
    pub conditions: String,
}

/// Longest first, because the parser does not backtrack.
const SPECS: [&str; 11] = ["*", "all", "rwfps", "rwps", "rwfp", "rwfs", "rwp", "rws", "rwf", "rw", "r"];

impl MdsGrant {
    /// Parses an MDS cap.
    ///
    /// # Errors
    /// Fails if an MDS could not parse the text.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, BadCap> {
        match text {
            // The legacy cap from before the grammar.
            "allow" => Ok(vec![Self { access: "rwps".into(), ..Self::default() }]),
            text => Cursor(text).list("mds", grant),
        }
    }

    /// Returns whether the grant allows writing.
    #[must_use]
    pub fn allows_write(&self) -> bool {
        self.access != "r"
    }
}

impl fmt::Display for MdsGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "allow {}", self.access)?;
        if let Some(name) = &self.fs_name {
            write!(f, " fsname={name}")?;
        }
        match &self.path {
            None => {}
            Some(path) if Cursor(path).bare_word().as_ref() == Some(path) => write!(f, " path={path}")?,
            Some(path) if path.contains('"') => write!(f, " path='{path}'")?,
            Some(path) => write!(f, " path=\"{path}\"")?,
        }
        write!(f, "{}{}", if self.root_squash { " root_squash" } else { "" }, self.conditions)
    }
}

fn grant(cursor: &mut Cursor<'_>) -> Option<MdsGrant> {
    cursor.keyword("allow")?;
    let access = SPECS.into_iter().find(|spec| cursor.literal(spec).is_some())?.into();
    let fs_name = clause(cursor, "fsname=", |cursor| cursor.fs_name());
    let path = clause(cursor, "path=", |cursor| cursor.quoted().or_else(|| cursor.bare_word()));
    let root_squash = clause(cursor, "root_squash", |_| Some(())).is_some();
    let start = cursor.0;
    clause(cursor, "uid=", number);
    clause(cursor, "gids=", |cursor| {
        number(cursor)?;
        while cursor.attempt(|cursor| cursor.literal(",").and_then(|()| number(cursor))).is_some() {}
        Some(())
    });
    cursor.network();
    Some(MdsGrant { access, fs_name, path, root_squash, conditions: cursor.since(start).into() })
}

fn clause<T>(cursor: &mut Cursor<'_>, name: &str, value: fn(&mut Cursor<'_>) -> Option<T>) -> Option<T> {
    cursor.attempt(|cursor| {
        cursor.after_spaces(name)?;
        value(cursor)
    })
}

fn number(cursor: &mut Cursor<'_>) -> Option<()> {
    cursor.take_while(|c| c.is_ascii_digit())?.parse::<u32>().ok().map(|_| ())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_are_written_as_they_were_parsed() {
        for text in [
            "allow *",
            "allow rw fsname=a path=/x root_squash uid=1 gids=1,2 network 10.0.0.0/8",
            "allow r path=\"/a, b\"",
            "allow r path='/a\"b'",
        ] {
            let grants = MdsGrant::parse_all(text).unwrap();
            assert_eq!(grants.iter().map(ToString::to_string).collect::<Vec<_>>(), [text]);
        }
    }
}
