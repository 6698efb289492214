//! `ceph.conf`: the INI dialect that all Ceph programs read.
//!
//! ```text
//! [global]                      ; comments start with ; or #
//! mon host = [v2:10.0.0.1:3300], \
//!            [v2:10.0.0.2:3300]
//! [mon.a]
//! mon-data = "/srv/mon a"       # "mon data", mon-data and mon_data are the same
//! ```
//!
//! A file that cannot be understood is refused with the line: a monitor must not start with half of its
//! settings because a file was cut off.

use std::path::{Path, PathBuf};

pub use mon_options::conf::{Entry as Setting, Problem, normal_name};
use mon_options::conf::{Sections, parse_file};

/// A file in sections.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CephConf {
    sections: Sections,
}

/// Why a file was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadConf {
    /// It cannot be read at all.
    #[error("cannot read {}: {why}", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// What the system says, or what kind of text it is, and what to do.
        why: String,
    },
    /// A line is not what the format has.
    #[error("{}, line {line}: {what}", .path.display())]
    Line {
        /// The file.
        path: PathBuf,
        /// From 1.
        line: usize,
        /// What is wrong with it.
        what: Problem,
    },
}

impl CephConf {
    /// Reads a file.
    ///
    /// # Errors
    /// [`BadConf`] says which line is wrong, and how.
    pub fn read(path: &Path) -> Result<Self, BadConf> {
        let bytes = std::fs::read(path)
            .map_err(|error| format!("{error}; name another file, or let this user read it"))
            .and_then(|bytes| match marked_encoding(&bytes) {
                Some(encoding) => Err(format!(
                    "it is {encoding}, on which Ceph's own programs end; save it as UTF-8 without a byte-order mark"
                )),
                None => Ok(bytes),
            })
            .map_err(|why| BadConf::Unreadable { path: path.into(), why })?;
        let sections =
            parse_file(&bytes).map_err(|(line, what)| BadConf::Line { path: path.into(), line, what })?;
        Ok(Self { sections })
    }

    /// The settings of a section, in order; later ones win.
    #[must_use]
    pub fn section(&self, name: &str) -> &[Setting] {
        self.sections.get(name).map_or(&[], Vec::as_slice)
    }

    /// The names of all sections, in order of the alphabet.
    pub fn sections(&self) -> impl Iterator<Item = &str> {
        self.sections.keys().map(String::as_str)
    }

    /// All sections with their settings.
    #[must_use]
    pub fn entries(&self) -> &Sections {
        &self.sections
    }
}

/// What a byte-order mark says; editors of other systems write it, and hide it.
fn marked_encoding(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [0xef, 0xbb, 0xbf, ..] => Some("UTF-8 with a byte-order mark (BOM)"),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Some("UTF-16, by its byte-order mark (BOM)"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_is_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (content, name) in [(&b"\xef\xbb\xbf[global]\n"[..], "UTF-8 with"), (b"\xff\xfe[\0", "UTF-16")] {
            std::fs::write(file.path(), content).unwrap();
            let error = CephConf::read(file.path()).unwrap_err().to_string();
            assert!(error.contains(name) && error.contains("byte-order mark"), "{error}");
        }
        let error = CephConf::read(Path::new("/nowhere")).unwrap_err().to_string();
        assert!(error.ends_with("; name another file, or let this user read it"), "{error}");
    }

    #[test]
    fn sections_are_listed() {
        let conf = CephConf { sections: parse_file(b"[mon.b]\na=1\n[global]\nb=1\n[mon.a]\nc=1\n").unwrap() };
        assert_eq!(conf.sections().collect::<Vec<_>>(), ["global", "mon.a", "mon.b"]);
    }
}
