//! Settings of scheduled backups.

use std::path::PathBuf;
use std::time::Duration;

use mon_backup::{Error, Retention, Secret, Target};
use mon_options::{InvalidOption, Options, opt};

#[derive(Debug, Clone)]
pub struct BackupSettings {
    /// A value that stops all backups into `path`. Its default could put them elsewhere, or delete too many.
    pub invalid: Option<InvalidOption>,
    /// A directory or `s3://BUCKET/PREFIX`.
    pub path: String,
    /// Interval of scheduled backups; zero disables them.
    pub interval: Duration,
    pub retention: Retention,
    pub available_percent_min: u8,
    pub key_file: Option<PathBuf>,
    pub s3_config_file: Option<PathBuf>,
}

impl BackupSettings {
    pub(super) fn from_options(options: &Options) -> Result<Self, InvalidOption> {
        let path = options.text(opt::MON_BACKUP_PATH);
        Ok(Self {
            invalid: None,
            path: path.ok_or_else(|| options.invalid(opt::MON_BACKUP_PATH, "must not be empty"))?,
            interval: options.get(opt::MON_BACKUP_INTERVAL),
            retention: Retention {
                last: options.integer(opt::MON_BACKUP_KEEP_LAST)?,
                hourly: options.integer(opt::MON_BACKUP_KEEP_HOURLY)?,
                daily: options.integer(opt::MON_BACKUP_KEEP_DAILY)?,
            },
            available_percent_min: options.integer(opt::MON_BACKUP_MIN_AVAIL)?,
            key_file: options.path(opt::MON_BACKUP_KEY_FILE),
            s3_config_file: options.path(opt::MON_BACKUP_S3_CONFIG_FILE),
        })
    }

    /// This and [`Self::secret`] read their file each time, so it can be replaced while the monitor runs.
    pub fn target(&self) -> Result<Target, Error> {
        match &self.invalid {
            Some(bad) => Err(Error::Target(format!("{bad}; correct it and restart the monitor"))),
            None => Target::new(&self.path, self.s3_config_file.as_deref()),
        }
    }

    pub fn secret(&self) -> Result<Option<Secret>, Error> {
        self.key_file.as_deref().map(Secret::read).transpose()
    }
}
