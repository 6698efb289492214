//! Routes each channel of the cluster log to its file, stderr, syslog and journald.

use std::path::Path;

use mon_types::log::{CHANNEL_AUDIT, CHANNEL_CLUSTER, StoredLog};

use super::datagrams::DatagramQueue;
use super::format::{self, Lines};
use crate::config::{ChannelSettings, ClusterLogSettings, Severity};
use crate::logging::spool::{Flush, Replaced};
use crate::logging::{self, LogFile};

/// Clients choose the names of channels. Beyond these limits a channel is routed like `cluster`.
const CHANNELS_MAX: usize = 64;
const CHANNEL_NAME_BYTES_MAX: usize = 64;
/// Only the monitor's user may read the audit log, as in Ceph.
const FILE_MODE: u32 = 0o600;

/// The outputs of the cluster log.
#[derive(Debug)]
pub(crate) struct Outputs {
    settings: ClusterLogSettings,
    /// The channels seen so far; `cluster` is the first.
    routes: Vec<Route>,
    /// Channels with the same path share a file, which keeps their lines in order.
    files: Vec<LogFile>,
    syslog: Option<DatagramQueue>,
    journald: Option<DatagramQueue>,
    replaced: Replaced,
}

#[derive(Debug)]
struct Route {
    channel: String,
    settings: ChannelSettings,
    /// Index in `files`.
    file: Option<usize>,
}

impl Default for Outputs {
    fn default() -> Self {
        Self::new(&ClusterLogSettings::default())
    }
}

impl Outputs {
    /// Creates the outputs. Files are opened later, by [`Outputs::open`].
    pub(crate) fn new(settings: &ClusterLogSettings) -> Self {
        let (routes, files, replaced) = (Vec::new(), Vec::new(), Replaced::default());
        let mut outputs =
            Self { settings: settings.clone(), routes, files, syslog: None, journald: None, replaced };
        outputs.add_route(CHANNEL_CLUSTER);
        outputs.add_route(CHANNEL_AUDIT);
        outputs
    }

    /// Opens all files in the caller's thread. Returns the errors.
    pub(crate) fn open(&self) -> Vec<String> {
        self.files.iter().filter_map(|file| file.open().err()).collect()
    }

    /// Opens all files in the background.
    pub(crate) fn reopen(&self) {
        self.files.iter().for_each(LogFile::reopen);
    }

    pub(crate) fn flush(&mut self) -> Vec<Flush> {
        let sockets = self.syslog.iter().chain(&self.journald).map(DatagramQueue::flush);
        self.files.iter().map(LogFile::flush).chain(sockets).chain(self.replaced.take()).collect()
    }

    /// Applies new settings, unless they name a new file that cannot be opened.
    pub(crate) fn change(&mut self, settings: &ClusterLogSettings) -> Result<(), String> {
        if *settings != self.settings {
            let changed = Self::new(settings);
            let mut new_files = changed.files.iter().filter(|file| self.file_index(file.path()).is_none());
            new_files.try_for_each(LogFile::open)?;
            self.replace(changed);
        }
        Ok(())
    }

    /// Applies new settings unconditionally.
    pub(crate) fn force(&mut self, settings: &ClusterLogSettings) {
        if *settings != self.settings {
            self.replace(Self::new(settings));
        }
    }

    fn replace(&mut self, mut changed: Self) {
        // The paths of the sockets cannot change at run time.
        (changed.syslog, changed.journald) = (self.syslog.take(), self.journald.take());
        changed.replaced = std::mem::take(&mut self.replaced);
        let same_rotation = changed.settings.rotate_bytes == self.settings.rotate_bytes;
        for file in self.files.drain(..) {
            match changed.file_index(file.path()).filter(|_| same_rotation) {
                // A file that stays keeps its queue, so that its lines stay in order.
                Some(index) => changed.files[index] = file,
                None => changed.replaced.add(file.flush()),
            }
        }
        *self = changed;
        self.reopen();
    }

    pub(crate) fn write(&mut self, versions: &[StoredLog]) {
        let (mut lines, mut to_files, mut to_stderr) = (Lines::default(), Vec::<Vec<u8>>::new(), Vec::new());
        for entry in versions.iter().flat_map(StoredLog::iter) {
            let index = self.route_index(entry.channel);
            let (route, severity) = (&self.routes[index], Severity::of(entry.priority));
            if let Some((level, facility)) = route.settings.syslog
                && severity <= level
            {
                let queue =
                    self.syslog.get_or_insert_with(|| DatagramQueue::start(&self.settings.syslog_socket));
                queue.push(format::syslog(&entry, facility));
            }
            if severity > route.settings.level {
                continue;
            }
            if let Some(file) = route.file {
                to_files.resize_with(self.files.len(), Vec::new);
                lines.append(&entry, &mut to_files[file]);
            }
            if self.settings.to_stderr {
                to_stderr.extend_from_slice(entry.channel);
                to_stderr.push(b' ');
                lines.append(&entry, &mut to_stderr);
            }
            if route.settings.to_journald {
                let socket = &self.settings.journald_socket;
                self.journald
                    .get_or_insert_with(|| DatagramQueue::start(socket))
                    .push(format::journal(&entry));
            }
        }
        for (file, lines) in self.files.iter().zip(to_files).filter(|(_, lines)| !lines.is_empty()) {
            file.append(lines);
        }
        if !to_stderr.is_empty() {
            logging::write_stderr(to_stderr);
        }
    }

    fn route_index(&mut self, channel: &[u8]) -> usize {
        if let Some(index) = self.routes.iter().position(|route| route.channel.as_bytes() == channel) {
            return index;
        }
        // The name becomes part of a path.
        let is_safe = (1..=CHANNEL_NAME_BYTES_MAX).contains(&channel.len())
            && channel.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte));
        if !is_safe || self.routes.len() >= CHANNELS_MAX {
            return 0;
        }
        let known_files = self.files.len();
        self.add_route(&String::from_utf8_lossy(channel));
        self.files[known_files..].iter().for_each(LogFile::reopen);
        self.routes.len() - 1
    }

    fn add_route(&mut self, channel: &str) {
        let settings = self.settings.channel(channel);
        let file = settings.file.as_deref().map(|path| {
            self.file_index(path).unwrap_or_else(|| {
                self.files.push(LogFile::new(path, FILE_MODE, self.settings.rotate_bytes));
                self.files.len() - 1
            })
        });
        self.routes.push(Route { channel: channel.into(), settings, file });
    }

    fn file_index(&self, path: &Path) -> Option<usize> {
        self.files.iter().position(|file| file.path() == path)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;
    use std::os::unix::net::UnixDatagram;
    use std::time::Duration;

    use mon_types::encode::Encode;
    use mon_types::log::{LogEntry, LogIncremental, Priority};

    use super::*;
    use crate::config::Settings;
    use crate::testing::log_line;
    use mon_options::{MonName, Options, Source};

    /// Files and sockets are all in `folder`.
    fn outputs(folder: &Path, given: &[(&str, &str)]) -> Outputs {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        let inside = [
            ("mon_cluster_log_file", "default=@/ceph.$channel.log cluster=@/ceph.log"),
            ("mon_syslog_socket", "@/syslog"),
            ("mon_journald_socket", "@/journal"),
        ];
        for (name, value) in inside.iter().chain(given) {
            options.set(name, value.replace('@', folder.to_str().unwrap()), Source::CommandLine);
        }
        let outputs = Outputs::new(&Settings::from_options(&options, true).unwrap().log.cluster);
        assert_eq!(outputs.open(), Vec::<String>::new());
        outputs
    }

    /// Writes the entries, and waits for the files.
    fn write(outputs: &mut Outputs, entries: StoredLog) {
        outputs.write(&[entries]);
        let deadline = std::time::Instant::now() + Duration::from_secs(60);
        assert!(outputs.files.iter().all(|file| file.flush().wait(deadline)));
    }

    fn entry(channel: &str, priority: Priority, text: &str) -> LogEntry {
        LogEntry { channel: channel.into(), priority, ..log_line(text) }
    }

    fn receive(socket: &UnixDatagram) -> String {
        let mut buffer = vec![0; 1 << 17];
        socket.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        let length = socket.recv(&mut buffer).unwrap();
        String::from_utf8_lossy(&buffer[..length]).into_owned()
    }

    #[test]
    fn each_channel_has_its_file_and_level() {
        let folder = tempfile::tempdir().unwrap();
        let mut outputs = outputs(folder.path(), &[("mon_cluster_log_level", "audit=debug default=error")]);
        write(
            &mut outputs,
            vec![
                entry("audit", Priority::DEBUG, "one"),
                entry("cluster", Priority::WARN, "filtered"),
                entry("cluster", Priority::SECURITY, "two"),
                entry("cephadm", Priority::ERROR, "three"),
                entry("/../elsewhere", Priority::ERROR, "four"),
            ]
            .into(),
        );
        let texts = |name: &str| {
            let text = std::fs::read_to_string(folder.path().join(name)).unwrap();
            text.lines().map(|line| line.rsplit(' ').next().unwrap()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(
            ["ceph.audit.log", "ceph.log", "ceph.cephadm.log"].map(texts),
            ["one", "two four", "three"]
        );
        let mode = std::fs::metadata(folder.path().join("ceph.audit.log")).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);

        let many = (0..200).map(|number| entry(&format!("c{number}"), Priority::ERROR, "x"));
        write(&mut outputs, many.collect::<Vec<_>>().into());
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), CHANNELS_MAX);
    }

    /// The formats are those that ceph-mon 18 and 20 send.
    #[test]
    fn syslog_and_journald_get_the_records_of_ceph_mon() {
        let folder = tempfile::tempdir().unwrap();
        let [syslog, journal] =
            ["syslog", "journal"].map(|name| UnixDatagram::bind(folder.path().join(name)).unwrap());
        let given = [
            ("mon_cluster_log_to_syslog", "true"),
            ("mon_cluster_log_to_syslog_facility", "audit=local0 default=daemon"),
            ("mon_cluster_log_to_journald", "audit=false default=true"),
        ];
        let entries = vec![
            entry("audit", Priority::INFO, "who"),
            entry("cluster", Priority::WARN, "hello warn"),
            entry("x\nPRIORITY=0", Priority::INFO, &"long".repeat(1 << 20)),
        ];
        let mut outputs = outputs(folder.path(), &given);
        outputs.write(&[entries.into()]);
        for (start, end) in
            [("<134>", " ceph-mon: mon.a mon.0 12 : who"), ("<28>", " ceph-mon: mon.a mon.0 12 : hello warn")]
        {
            let message = receive(&syslog);
            let stamp = message.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
            assert_eq!(stamp.map(str::len), Some("Dec 26 15:15:41".len()), "{message}");
        }
        let expected = "SYSLOG_IDENTIFIER=ceph-mon\nPRIORITY=4\nTIMESTAMP=1763852353904123456\nCEPH_NAME=mon.a\n\
            CEPH_RANK=mon.0\nCEPH_SEQ=12\nCEPH_CHANNEL=cluster\nMESSAGE\n\n\0\0\0\0\0\0\0hello warn\n";
        assert_eq!(receive(&journal), expected);
        assert!(receive(&journal).contains("CEPH_CHANNEL\n\x0c\0\0\0\0\0\0\0x\nPRIORITY=0\nMESSAGE\n"));
    }

    /// A ceph-mon leader stores a message with any bytes.
    #[test]
    fn line_breaks_and_bytes_that_are_not_utf8_reach_every_output() {
        let folder = tempfile::tempdir().unwrap();
        let [syslog, journal] =
            ["syslog", "journal"].map(|name| UnixDatagram::bind(folder.path().join(name)).unwrap());
        let given = [("mon_cluster_log_to_journald", "true"), ("mon_cluster_log_to_syslog", "true")];
        let mut stored = LogIncremental::Embedded(vec![log_line("caf?\nau lait")]).to_bytes().to_vec();
        let at = stored.windows(4).position(|word| word == b"caf?").unwrap();
        stored[at + 3] = 0xe9;
        let mut outputs = outputs(folder.path(), &given);
        write(&mut outputs, StoredLog::new(&stored.into()).unwrap());
        assert!(std::fs::read(folder.path().join("ceph.log")).unwrap().ends_with(b" caf\xe9\nau lait\n"));
        assert!(receive(&syslog).ends_with(" : caf\u{fffd}\nau lait"));
        assert!(receive(&journal).ends_with("MESSAGE\n\x0c\0\0\0\0\0\0\0caf\u{fffd}\nau lait\n"));
    }

    #[test]
    fn a_reader_that_is_stuck_or_missing_does_not_block_the_files() {
        let folder = tempfile::tempdir().unwrap();
        let _stuck = UnixDatagram::bind(folder.path().join("journal")).unwrap();
        let given = [("mon_cluster_log_to_journald", "true"), ("mon_cluster_log_to_syslog", "true")];
        write(&mut outputs(folder.path(), &given), vec![log_line("x".repeat(4000)); 5000].into());
        assert_eq!(std::fs::read_to_string(folder.path().join("ceph.log")).unwrap().lines().count(), 5000);
    }
}
