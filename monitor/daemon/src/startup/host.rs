//! Host metadata and version, as shown by `ceph mon metadata` and `ceph versions`.

use std::collections::BTreeMap;
use std::path::Path;

use mon_types::addr::AddrVec;
use mon_types::release::Release;

use crate::startup::replaced;

/// Returns the presented version in the format of `ceph --version`, from which programs parse the numbers.
pub fn version_text(release: Release) -> String {
    if let Some(replaced) = replaced::of_release(release) {
        return replaced.text.clone();
    }
    let number = version_number(release);
    format!("ceph version {number} (moncluster-{}) {release} (stable)", env!("CARGO_PKG_VERSION"))
}

/// Returns the point release that moncluster was tested against.
pub fn version_number(release: Release) -> &'static str {
    match release {
        Release::Pacific => "16.2.15",
        Release::Quincy => "17.2.9",
        Release::Reef => "18.2.7",
        Release::Squid => "19.2.3",
        Release::Tentacle => "20.2.4",
    }
}

/// Files in a data directory that record when and by which version it was created. ceph-mon 18 and later write them
/// and report their content.
const CREATION_FILES: [&str; 2] = ["ceph_version_when_created", "created_at"];

/// Records the creation time and version in a new data directory.
pub fn write_creation_info(data: &Path, release: Release) -> std::io::Result<()> {
    if release < Release::Reef {
        return Ok(());
    }
    let contents = [version_text(release), format!("{:.6}", jiff::Timestamp::now())];
    CREATION_FILES
        .iter()
        .zip(contents)
        .try_for_each(|(name, text)| std::fs::write(data.join(name), text + "\n"))
}

/// Reads the creation time and version of a data directory. Directories of older releases have neither.
pub fn read_creation_info(data: &Path) -> impl Iterator<Item = (String, String)> {
    CREATION_FILES.into_iter().filter_map(|name| {
        let text = std::fs::read_to_string(data.join(name)).ok()?;
        Some((name.to_owned(), text.trim().to_owned()))
    })
}

/// Returns the host name up to the first dot. Rook and cephadm pass the name of a container's host in `NODE_NAME`.
pub fn short_name(variable: impl Fn(&str) -> Option<String>) -> String {
    let own = || rustix::system::uname().nodename().to_string_lossy().into_owned();
    variable("NODE_NAME").unwrap_or_else(own).split('.').next().unwrap_or_default().to_owned()
}

/// Returns the same metadata keys that ceph-mon reports. `variable` looks up an environment variable.
pub fn metadata(
    addrs: &AddrVec,
    release: Release,
    variable: impl Fn(&str) -> Option<String>,
) -> BTreeMap<String, String> {
    let system = rustix::system::uname();
    let text = |part: &std::ffi::CStr| part.to_string_lossy().into_owned();
    let (memory, swap) = memory_kb(&read("/proc/meminfo"));
    let (distro, distro_version, distro_description) = distribution(&read("/etc/os-release"));
    let mut metadata = BTreeMap::from(
        [
            ("addrs", addrs.to_string()),
            ("arch", text(system.machine())),
            ("ceph_release", release.to_string()),
            ("ceph_version", version_text(release)),
            ("ceph_version_short", version_number(release).into()),
            ("compression_algorithms", "none".into()),
            ("cpu", cpu(&read("/proc/cpuinfo"))),
            ("device_ids", String::new()),
            ("device_paths", String::new()),
            ("devices", String::new()),
            ("distro", distro),
            ("distro_description", distro_description),
            ("distro_version", distro_version),
            ("hostname", text(system.nodename())),
            ("kernel_description", text(system.version())),
            ("kernel_version", text(system.release())),
            ("mem_swap_kb", swap),
            ("mem_total_kb", memory),
            ("os", text(system.sysname())),
        ]
        .map(|(key, value)| (key.to_owned(), value)),
    );
    if let Some(replaced) = replaced::of_release(release) {
        metadata.insert("ceph_version_short".into(), replaced.number.clone());
        metadata.insert("moncluster_version".into(), env!("CARGO_PKG_VERSION").into());
    }
    add_container(&mut metadata, variable);
    metadata
}

/// Adds what Rook and cephadm say about the container. The manager lists a daemon under its `hostname`, so that must
/// be the node's.
fn add_container(metadata: &mut BTreeMap<String, String>, variable: impl Fn(&str) -> Option<String>) {
    let entry = |name: &str| Some((name.to_lowercase(), variable(name)?));
    let container: Vec<_> =
        ["POD_NAME", "CONTAINER_NAME", "CONTAINER_IMAGE"].into_iter().filter_map(entry).collect();
    if container.is_empty() {
        return;
    }
    metadata.extend(container.into_iter().chain(entry("POD_NAMESPACE")));
    if let Some(own) = variable("NODE_NAME").and_then(|node| metadata.insert("hostname".into(), node)) {
        metadata.insert("container_hostname".into(), own);
    }
}

fn read(path: &str) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

fn cpu(cpuinfo: &str) -> String {
    let model = cpuinfo.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    model.map_or_else(String::new, |(_, name)| name.trim().into())
}

fn memory_kb(meminfo: &str) -> (String, String) {
    let value = |name: &str| {
        let line = meminfo.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        line.and_then(|rest| rest.split_whitespace().next()).unwrap_or("0").to_owned()
    };
    (value("MemTotal"), value("SwapTotal"))
}

fn distribution(os_release: &str) -> (String, String, String) {
    let value = |name: &str| {
        let line = os_release.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
        line.unwrap_or_default().trim_matches('"').to_owned()
    };
    (value("ID"), value("VERSION_ID"), value("PRETTY_NAME"))
}

/// Initial size of the file descriptor table. Enough for the largest known clusters, at 128 KiB of kernel memory.
const FD_TABLE_SIZE: u64 = 16_384;

/// Raises the open file limit to its maximum. Shells and systemd start it at 1,024, and each OSD takes one
/// descriptor.
pub fn raise_open_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let maximum = getrlimit(Resource::Nofile).maximum;
    // If the limit stays low, failures to accept connections are logged.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    // Linux doubles the descriptor table on demand, and with several threads each doubling blocks the caller for
    // about 20 ms. That would happen during a failover, when the dead monitor's OSDs reconnect. The table never
    // shrinks.
    let last = maximum.map_or(FD_TABLE_SIZE, |most| most.min(FD_TABLE_SIZE)).saturating_sub(1);
    let _ = rustix::io::fcntl_dupfd_cloexec(std::io::stderr(), last as i32);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_open_files_is_grown_ahead() {
        raise_open_file_limit();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let size = status.lines().find_map(|line| line.strip_prefix("FDSize:")).unwrap();
        let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current.unwrap();
        assert!(size.trim().parse::<u64>().unwrap() >= limit.min(FD_TABLE_SIZE), "{size}");
    }

    #[test]
    fn parses_system_files() {
        assert_eq!(cpu("processor : 0\nmodel name\t: Some CPU @ 2 GHz\n"), "Some CPU @ 2 GHz");
        assert_eq!(memory_kb("MemTotal:       24 kB\nSwapTotal: 7 kB\n"), ("24".into(), "7".into()));
        let os = "PRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\nVERSION_ID=\"12\"\nID=debian\n";
        let expected = ["debian", "12", "Debian GNU/Linux 12 (bookworm)"].map(str::to_owned);
        assert_eq!(distribution(os), expected.into());
        assert_eq!(memory_kb(""), ("0".into(), "0".into()));
    }

    #[test]
    fn metadata_keys_match_ceph_mon() {
        let metadata = metadata(&AddrVec::default(), Release::Tentacle, |_| None);
        assert_eq!(metadata.len(), 19);
        assert!(metadata["ceph_version"].starts_with("ceph version 20.2.4 ("));
    }
}
