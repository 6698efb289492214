//! Discovery of local monitors through their endpoint address files.

use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::CtlError;
use mon_daemon::http::address_file::EXTENSION;
use mon_daemon::http::generated_token;

/// Connect timeout. A local process accepts sooner, unless it is stopped.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the URL of the named monitor, or else of the first one in name order that listens.
pub(super) fn find(run_dir: &Path, mon: Option<&str>) -> Result<String, CtlError> {
    let wanted = mon.map(|name| format!("mon.{}", name.strip_prefix("mon.").unwrap_or(name)));
    let who = wanted.clone().unwrap_or_else(|| "monitor".into());
    let none = || CtlError::NoLocalMonitor { who: who.clone(), folder: run_dir.display().to_string() };
    let entries = std::fs::read_dir(run_dir).map_err(|_| none())?;
    let mut files: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    files.retain(|path| {
        let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
        let is_wanted = wanted.as_deref().is_none_or(|name| {
            stem.strip_suffix(name).is_some_and(|cluster| cluster.is_empty() || cluster.ends_with('-'))
        });
        path.extension().is_some_and(|ending| ending == EXTENSION) && is_wanted
    });
    files.sort();
    let urls = files.iter().filter_map(|path| std::fs::read_to_string(path).ok());
    // A monitor that was killed leaves its file behind.
    urls.map(|text| text.trim().to_owned()).find(|url| listens(url)).ok_or_else(none)
}

/// Returns the generated token file of the local monitor at `url`, if this user can read it.
pub(super) fn token_file(run_dir: &Path, url: &str) -> Option<PathBuf> {
    let files = std::fs::read_dir(run_dir).ok()?.flatten().map(|entry| entry.path());
    let mut tokens = files.filter_map(|file| generated_token::find(&file, url.trim_end_matches('/')));
    tokens.find(|file| std::fs::File::open(file).is_ok())
}

fn listens(url: &str) -> bool {
    let address = url.split_once("://").and_then(|(_, address)| address.parse::<SocketAddr>().ok());
    address.is_some_and(|address| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok())
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_monitor_that_listens_is_found_by_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let publish = |name: &str, address: &str| {
            std::fs::write(folder.path().join(name), format!("http://{address}\n")).unwrap();
        };
        let find = |mon| find(folder.path(), mon).map_err(|error| error.to_string());
        let gone = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let (b, ba) = (TcpListener::bind("127.0.0.1:0").unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
        let url = |listener: &TcpListener| format!("http://{}", listener.local_addr().unwrap());
        publish("ceph-mon.a.http", &gone);
        publish("ceph-mon.a.asok", "no endpoint");
        assert!(find(None).unwrap_err().contains("--url"));
        publish("ceph-mon.b.http", &b.local_addr().unwrap().to_string());
        publish("ceph-mon.ba.http", &ba.local_addr().unwrap().to_string());
        assert_eq!(find(None), Ok(url(&b)));
        assert_eq!((find(Some("ba")), find(Some("mon.b"))), (Ok(url(&ba)), Ok(url(&b))));
        assert!(find(Some("a")).unwrap_err().starts_with("no mon.a "), "it is gone");
        assert!(super::find(Path::new("/nowhere"), None).is_err());
    }
}
