//! Options for the outputs of the cluster log. Most take one value, or one per channel: `default=false audit=true`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use mon_options::{InvalidOption, Key, Options, opt};
use mon_types::log::Priority;
use mon_types::release::Release;

/// The outputs of the cluster log, per channel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterLogSettings {
    /// File names, which may contain `$channel`.
    files: PerChannel<String>,
    pub to_stderr: bool,
    level: PerChannel<Severity>,
    to_syslog: PerChannel<bool>,
    syslog_level: PerChannel<Severity>,
    syslog_facility: PerChannel<u8>,
    to_journald: PerChannel<bool>,
    pub syslog_socket: PathBuf,
    pub journald_socket: PathBuf,
    /// Size in bytes at which log files are rotated, including the daemon log; 0 disables rotation.
    pub rotate_bytes: u64,
}

/// The outputs of one channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChannelSettings {
    pub file: Option<PathBuf>,
    /// The threshold for the file, stderr and journald.
    pub level: Severity,
    /// Syslog threshold and facility.
    pub syslog: Option<(Severity, u8)>,
    pub to_journald: bool,
}

/// A syslog severity; lower is more severe. Ceph filters by these, so a security entry passes every threshold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Severity(pub u8);

/// Values by channel. The key `default` applies to all other channels.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PerChannel<T>(BTreeMap<String, T>);

const FACILITY_USER: u8 = 1;

impl ClusterLogSettings {
    pub(super) fn from_options(options: &Options, release: Release) -> Result<Self, InvalidOption> {
        let files = per_channel(options, opt::MON_CLUSTER_LOG_FILE, |path| Ok(path.to_owned()))?;
        let level = per_channel(options, opt::MON_CLUSTER_LOG_LEVEL, Severity::parse)?;
        let syslog_level = match options.text(opt::MON_CLUSTER_LOG_TO_SYSLOG_LEVEL) {
            Some(_) => per_channel(options, opt::MON_CLUSTER_LOG_TO_SYSLOG_LEVEL, Severity::parse)?,
            None if release < Release::Quincy => PerChannel::all(Severity::INFO),
            None => level.clone(),
        };
        Ok(Self {
            files: if options.get(opt::MON_CLUSTER_LOG_TO_FILE) { files } else { PerChannel::default() },
            to_stderr: options.get(opt::MON_CLUSTER_LOG_TO_STDERR),
            level,
            to_syslog: per_channel(options, opt::MON_CLUSTER_LOG_TO_SYSLOG, parse_bool)?,
            syslog_level,
            syslog_facility: per_channel(options, opt::MON_CLUSTER_LOG_TO_SYSLOG_FACILITY, parse_facility)?,
            to_journald: per_channel(options, opt::MON_CLUSTER_LOG_TO_JOURNALD, parse_bool)?,
            syslog_socket: options.path(opt::MON_SYSLOG_SOCKET).unwrap_or_default(),
            journald_socket: options.path(opt::MON_JOURNALD_SOCKET).unwrap_or_default(),
            rotate_bytes: options.integer(opt::MON_LOG_ROTATE_SIZE)?,
        })
    }

    /// Returns the outputs of a channel. The caller must have checked that `channel` is safe in a file name.
    pub fn channel(&self, channel: &str) -> ChannelSettings {
        let file = self.files.get(channel).filter(|path| !path.is_empty());
        let syslog = (
            self.syslog_level.get(channel).copied().unwrap_or(Severity::DEBUG),
            self.syslog_facility.get(channel).copied().unwrap_or(FACILITY_USER),
        );
        ChannelSettings {
            file: file.map(|path| path.replace("$channel", channel).into()),
            level: self.level.get(channel).copied().unwrap_or(Severity::DEBUG),
            syslog: (self.to_syslog.get(channel) == Some(&true)).then_some(syslog),
            to_journald: self.to_journald.get(channel) == Some(&true),
        }
    }
}

impl Severity {
    const CRITICAL: Self = Self(2);
    const ERROR: Self = Self(3);
    const WARNING: Self = Self(4);
    const INFO: Self = Self(6);
    const DEBUG: Self = Self(7);

    pub fn of(priority: Priority) -> Self {
        match priority {
            Priority::DEBUG => Self::DEBUG,
            Priority::INFO => Self::INFO,
            Priority::SECURITY => Self::CRITICAL,
            Priority::WARN => Self::WARNING,
            _ => Self::ERROR,
        }
    }

    fn parse(word: &str) -> Result<Self, &'static str> {
        match word.to_ascii_lowercase().as_str() {
            "debug" => Ok(Self::DEBUG),
            "info" | "notice" => Ok(Self::INFO),
            "sec" | "warn" | "warning" => Ok(Self::WARNING),
            "err" | "error" => Ok(Self::ERROR),
            "crit" | "critical" | "emerg" => Ok(Self::CRITICAL),
            _ => Err("use debug, info, warn, error or crit"),
        }
    }
}

fn parse_bool(word: &str) -> Result<bool, &'static str> {
    mon_options::value::boolean(word).ok_or("use true or false")
}

/// Parses a syslog facility into its RFC 5424 code.
fn parse_facility(word: &str) -> Result<u8, &'static str> {
    const NAMES: [&str; 12] = [
        "kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp",
    ];
    let word = word.to_ascii_lowercase();
    let local = word.strip_prefix("local").and_then(|digit| digit.parse::<u8>().ok()).filter(|n| *n < 8);
    let named = (0..).zip(NAMES).find_map(|(number, name)| (name == word).then_some(number));
    named.or_else(|| local.map(|n| 16 + n)).ok_or("use a syslog facility such as daemon or local0")
}

impl<T> Default for PerChannel<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> PerChannel<T> {
    fn all(value: T) -> Self {
        Self([("default".to_owned(), value)].into())
    }

    fn get(&self, channel: &str) -> Option<&T> {
        self.0.get(channel).or_else(|| self.0.get("default"))
    }
}

fn per_channel<T>(
    options: &Options,
    key: Key<String>,
    parse: impl Fn(&str) -> Result<T, &'static str>,
) -> Result<PerChannel<T>, InvalidOption> {
    let parsed = options.parse_optional(key, |text| {
        // A plain path may contain spaces, and `=` after a slash.
        if text.split_once('=').is_none_or(|(key, _)| key.contains('/')) {
            return parse(text).map(PerChannel::all);
        }
        let pairs = text.split([',', ';', ' ', '\t', '\n']).filter(|pair| !pair.is_empty()).map(|pair| {
            let (channel, value) =
                pair.split_once('=').ok_or("use one value, or CHANNEL=VALUE for each channel")?;
            Ok((channel.to_owned(), parse(value)?))
        });
        pairs.collect::<Result<_, &'static str>>().map(PerChannel)
    });
    Ok(parsed?.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use mon_options::{MonName, Source};

    fn read(release: Release, given: &[(&str, &str)]) -> Result<ClusterLogSettings, InvalidOption> {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        for (name, value) in given {
            options.set(name, *value, Source::CommandLine);
        }
        ClusterLogSettings::from_options(&options, release)
    }

    #[test]
    fn each_channel_has_a_file() {
        let files = |given: &[(&str, &str)]| {
            let settings = read(Release::Reef, given).unwrap();
            ["cluster", "audit"]
                .map(|name| settings.channel(name).file.unwrap_or_default().display().to_string())
        };
        assert_eq!(files(&[]), ["/var/log/ceph/ceph.log", "/var/log/ceph/ceph.audit.log"]);
        assert_eq!(files(&[("mon_cluster_log_to_file", "false")]), ["", ""]);
        for (value, expected) in [
            ("/l/$id.$channel", ["/l/a.cluster", "/l/a.audit"]),
            ("/a b/x=y", ["/a b/x=y", "/a b/x=y"]),
            ("audit=/a", ["", "/a"]),
            ("default=/d, audit=", ["/d", ""]),
            ("", ["", ""]),
        ] {
            assert_eq!(files(&[("mon_cluster_log_file", value)]), expected, "{value}");
        }
    }

    #[test]
    fn the_syslog_level_depends_on_the_release() {
        let given = [("mon_cluster_log_to_syslog", "audit=true"), ("mon_cluster_log_level", "warn")];
        let syslog = |release, channel| read(release, &given).unwrap().channel(channel).syslog;
        assert_eq!(syslog(Release::Pacific, "audit"), Some((Severity::INFO, 3)));
        assert_eq!(syslog(Release::Reef, "audit"), Some((Severity::WARNING, 3)));
        assert_eq!(syslog(Release::Reef, "cluster"), None);
    }

    #[test]
    fn invalid_values_are_errors() {
        for given in [
            ("mon_cluster_log_file", "default=/a /b"),
            ("mon_cluster_log_level", "audit=loud"),
            ("mon_cluster_log_to_journald", "maybe"),
            ("mon_cluster_log_to_syslog_facility", "local8"),
        ] {
            assert_eq!(read(Release::Reef, &[given]).unwrap_err().option, given.0);
        }
    }
}
