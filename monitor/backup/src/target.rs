//! Backup targets: a directory, or a prefix in an S3 bucket.

mod directory;
mod s3;
mod s3_config;
mod s3_http;
mod web_identity;

use std::io::{Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use self::s3::S3;
use crate::{Error, Manifest, Name, Secret, Summary, read_manifest, verify};

/// A directory or S3 prefix that stores backups.
pub struct Target {
    location: String,
    backend: Backend,
}

enum Backend {
    Directory(PathBuf),
    S3(Box<S3>),
}

/// A file of a target that is named like a backup.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    pub name: Name,
    pub bytes: u64,
}

/// A backup as `mon backup list` shows it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Listed {
    pub path: String,
    pub bytes: u64,
    /// `None` if the manifest cannot be read.
    pub manifest: Option<Manifest>,
}

/// A backup that is being written. It appears under its name only when it is committed, and is discarded when dropped.
pub trait Upload: Write {
    /// Makes the backup durable and visible.
    ///
    /// # Errors
    /// Returns the errors of the file system or the S3 server.
    fn commit(self: Box<Self>) -> Result<(), Error>;
}

impl Target {
    /// `location` is a directory or `s3://BUCKET/PREFIX`. S3 needs a file with the endpoint and the credentials.
    ///
    /// # Errors
    /// When the location or that file is invalid. Nothing is contacted yet.
    pub fn new(location: &str, s3_config: Option<&Path>) -> Result<Self, Error> {
        let backend = match location.split_once("://") {
            None => Backend::Directory(location.into()),
            Some(("s3", path)) => Backend::S3(S3::new(path, s3_config)?.into()),
            Some((scheme, _)) => {
                let why =
                    format!("{scheme}:// is not a backup target: use a directory or s3://BUCKET/PREFIX");
                return Err(Error::Target(why));
            }
        };
        Ok(Self { location: location.trim_end_matches('/').into(), backend })
    }

    /// Splits the path or URL of one backup into its target and its file name.
    ///
    /// # Errors
    /// As [`Target::new`].
    pub fn of_file<'a>(path: &'a str, s3_config: Option<&Path>) -> Result<(Self, &'a str), Error> {
        let (location, file) = path.rfind('/').map_or((".", path), |at| path.split_at(at + 1));
        Ok((Self::new(location, s3_config)?, file))
    }

    /// Returns the path or URL of a file.
    #[must_use]
    pub fn path_of(&self, file: &str) -> String {
        format!("{}/{file}", self.location)
    }

    /// Returns a warning if the target is a directory whose files will not last.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        match &self.backend {
            Backend::Directory(_) => directory::warning(Path::new(&self.location)),
            Backend::S3(_) => None,
        }
    }

    /// Whether the target is a directory on the file system of `other`.
    #[must_use]
    pub fn shares_file_system(&self, other: &Path) -> bool {
        let device = |path: &Path| {
            Some(std::path::absolute(path).ok()?.ancestors().find_map(|it| it.metadata().ok())?.dev())
        };
        matches!(&self.backend, Backend::Directory(path) if device(path) == device(other))
    }

    /// Returns the backups of a monitor that may be deleted to make room, oldest first: those before its newest one that
    /// was taken in a quorum and is intact.
    pub fn dispensable(
        &self,
        fsid: &str,
        monitor: &str,
        secret: Option<&Secret>,
    ) -> Result<Vec<Name>, Error> {
        let all = self.list()?.into_iter().map(|entry| entry.name);
        let mut own: Vec<Name> = all.filter(|name| name.fsid == fsid && name.monitor == monitor).collect();
        let is_good = |name: &Name| {
            self.open(&name.to_string())
                .and_then(|file| verify(file, secret))
                .is_ok_and(|it| it.manifest.in_quorum)
        };
        own.truncate(own.iter().rposition(is_good).unwrap_or(0));
        Ok(own)
    }

    /// Starts a new backup. A directory is created if needed, and must keep `available_percent_min` of its file system free.
    ///
    /// # Errors
    /// Returns the errors of the file system or the S3 server, as do the other methods.
    pub fn create(&self, name: &Name, available_percent_min: u8) -> Result<Box<dyn Upload + '_>, Error> {
        match &self.backend {
            Backend::Directory(path) => directory::create(path, &name.to_string(), available_percent_min),
            Backend::S3(s3) => s3.create(&name.to_string()),
        }
    }

    /// Commits a backup and reads it back. It is deleted if it differs from what was written.
    pub fn commit(
        &self,
        upload: Box<dyn Upload + '_>,
        written: &Summary,
        secret: Option<&Secret>,
    ) -> Result<(), Error> {
        upload.commit()?;
        let name = Name::of(&written.manifest);
        match verify(self.open(&name.to_string())?, secret) {
            Ok(read) if read == *written => Ok(()),
            Err(error @ (Error::Io(_) | Error::Target(_))) => Err(error),
            Ok(_) | Err(Error::Invalid(_) | Error::Key(_)) => {
                self.remove(&name)?;
                Err(Error::Target(format!(
                    "{} did not read back as it was written",
                    self.path_of(&name.to_string())
                )))
            }
        }
    }

    pub fn open(&self, file: &str) -> Result<Box<dyn Read + '_>, Error> {
        match &self.backend {
            Backend::Directory(path) => directory::open(&path.join(file)),
            Backend::S3(s3) => s3.open(file),
        }
    }

    /// Lists the backups, oldest first.
    pub fn list(&self) -> Result<Vec<Entry>, Error> {
        let files = match &self.backend {
            Backend::Directory(path) => directory::list(path)?,
            Backend::S3(s3) => s3.list()?,
        };
        let entry = |(file, bytes): (String, u64)| Some(Entry { name: Name::parse(&file)?, bytes });
        let mut entries: Vec<Entry> = files.into_iter().filter_map(entry).collect();
        entries.sort();
        Ok(entries)
    }

    /// Lists the backups with their manifests, oldest first.
    pub fn describe(&self) -> Result<Vec<Listed>, Error> {
        let describe = |Entry { name, bytes }| {
            let file = name.to_string();
            Listed {
                path: self.path_of(&file),
                bytes,
                manifest: self.open(&file).and_then(read_manifest).ok(),
            }
        };
        Ok(self.list()?.into_iter().map(describe).collect())
    }

    pub fn remove(&self, name: &Name) -> Result<(), Error> {
        match &self.backend {
            Backend::Directory(path) => directory::remove(&path.join(name.to_string())),
            Backend::S3(s3) => s3.remove(&name.to_string()),
        }
    }
}
