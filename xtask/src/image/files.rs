//! Tar archives whose bytes depend only on names and contents: owner root, time zero.

use std::io::{self, Read, Write};

use anyhow::{Context, Result};
use tar::{Builder, EntryType, Header};

/// An archive that is being written. Add directories before their contents.
pub(super) struct Files<W: Write>(Builder<W>);

impl<W: Write> Files<W> {
    pub(super) fn new(out: W) -> Self {
        Self(Builder::new(out))
    }

    pub(super) fn directory(&mut self, name: &str) -> Result<()> {
        let mut header = header(EntryType::Directory, 0o755, 0);
        Ok(self.0.append_data(&mut header, format!("{name}/"), io::empty())?)
    }

    pub(super) fn symlink(&mut self, name: &str, target: &str) -> Result<()> {
        Ok(self.0.append_link(&mut header(EntryType::Symlink, 0o777, 0), name, target)?)
    }

    pub(super) fn file(&mut self, name: &str, content: &[u8], mode: u32) -> Result<()> {
        self.stream(name, content, content.len() as u64, mode)
    }

    pub(super) fn stream(&mut self, name: &str, content: impl Read, size: u64, mode: u32) -> Result<()> {
        let mut header = header(EntryType::Regular, mode, size);
        self.0.append_data(&mut header, name, content).with_context(|| format!("cannot archive {name}"))
    }

    pub(super) fn finish(self) -> Result<W> {
        let mut out = self.0.into_inner()?;
        out.flush()?;
        Ok(out)
    }
}

fn header(kind: EntryType, mode: u32, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header
}
