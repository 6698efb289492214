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
//! A file with a syntax error is rejected, and the error names the line. A monitor must not start with half of its
//! settings because a file was truncated.

use std::path::{Path, PathBuf};

pub use mon_options::conf::{Entry as Setting, Problem, normal_name};
use mon_options::conf::{Sections, parse_file};

/// A parsed `ceph.conf`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CephConf {
    sections: Sections,
}

/// An error from reading a `ceph.conf`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadConf {
    /// The file cannot be read.
    #[error("cannot read {}: {why}", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The OS error or the unsupported encoding, with a remedy.
        why: String,
    },
    /// A line has a syntax error.
    #[error("{}, line {line}: {what}", .path.display())]
    Line {
        /// The file.
        path: PathBuf,
        /// The line number, starting at 1.
        line: usize,
        /// The syntax error.
        what: Problem,
    },
}

impl CephConf {
    /// Reads a file.
    ///
    /// # Errors
    /// Returns [`BadConf`] if the file is unreadable or has a syntax error.
    pub fn read(path: &Path) -> Result<Self, BadConf> {
        let bytes = std::fs::File::open(path)
            .and_then(mon_types::input::read)
            .map_err(|error| format!("{error}; name another file, or let this user read it"))
            .and_then(|bytes| match bom_encoding(&bytes) {
                Some(encoding) => Err(format!(
                    "it is {encoding}, which makes Ceph's own programs exit; save it as UTF-8 without a byte-order mark"
                )),
                None => Ok(bytes),
            })
            .map_err(|why| BadConf::Unreadable { path: path.into(), why })?;
        let sections =
            parse_file(&bytes).map_err(|(line, what)| BadConf::Line { path: path.into(), line, what })?;
        Ok(Self { sections })
    }

    /// Returns the settings of a section in file order. Later ones override earlier ones.
    #[must_use]
    pub fn section(&self, name: &str) -> &[Setting] {
        self.sections.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the section names in alphabetical order.
    pub fn sections(&self) -> impl Iterator<Item = &str> {
        self.sections.keys().map(String::as_str)
    }

    /// Returns all sections with their settings.
    #[must_use]
    pub fn entries(&self) -> &Sections {
        &self.sections
    }
}

/// Returns the encoding that a byte-order mark indicates. Editors on other systems write the mark and hide it.
fn bom_encoding(bytes: &[u8]) -> Option<&'static str> {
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
    fn error_names_byte_order_mark() {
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
