//! The token that a monitor generates for local programs, in place of the uid rule.
//!
//! ```text
//! MON_DATA/http_token_required     marks a monitor that has replaced a ceph-mon
//! MON_DATA/http_token              the token, new at each start
//! MON_DATA/http_token.url          the only URL to which `mon` sends it
//! RUN_DIR/ceph-mon.a.token-path    the token's path, beside the address file
//! ```
//! The token is in the data directory, whose readers have all keys anyway. Rook and cephadm mount the run directory
//! into the containers of other daemons, so that neither holds the token nor decides where it is sent.
//! It holds no link to the token either, which `sos report` would follow.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::address_file::AddressFile;
use crate::exit::{Exit, Failed};

const MARKER: &str = "http_token_required";
const FILE: &str = "http_token";
const URL_EXTENSION: &str = "url";
const PATH_EXTENSION: &str = "token-path";
/// Version 0.3.0 has a link to the token instead of a file with its path.
const LINK_EXTENSION: &str = "http-token";

/// Makes the monitor in `data` require a token from now on, unless `mon_http_auth` is `uid`.
pub(crate) fn require(data: &Path) -> io::Result<()> {
    if !is_required(data) {
        File::create(data.join(MARKER))?;
    }
    File::open(data)?.sync_all()
}

/// Requires a token if moncluster has never written to the store. Call this before the store is opened for writing.
pub fn require_at_takeover(data: &Path) -> Result<(), Failed> {
    if data.join("store.db").join(mon_rocksdb::SYNCED_FILE).exists() {
        return Ok(());
    }
    require(data).map_err(|error| {
        let exit = if error.kind() == io::ErrorKind::StorageFull { Exit::NoSpace } else { Exit::ReadOnly };
        let hint = "check owner, mode and mount of the data directory";
        Failed::new(exit, format!("cannot create {}: {error}; {hint}", data.join(MARKER).display()))
    })
}

pub(crate) fn is_required(data: &Path) -> bool {
    data.join(MARKER).try_exists().unwrap_or(true)
}

/// Returns the token file of the monitor with this address file, if that monitor listens at `url`.
pub fn find(address_file: &Path, url: &str) -> Option<PathBuf> {
    let named =
        fs::read(address_file.with_extension(PATH_EXTENSION)).map(|path| OsString::from_vec(path).into());
    let file =
        fs::canonicalize(named.unwrap_or_else(|_| address_file.with_extension(LINK_EXTENSION))).ok()?;
    let own_url = fs::read_to_string(file.with_extension(URL_EXTENSION)).ok()?;
    (file.ends_with(FILE) && own_url.trim() == url).then_some(file)
}

/// A running monitor's token. Its files are removed on drop.
pub(crate) struct GeneratedToken {
    pub(crate) file: PathBuf,
    published: Option<(AddressFile, PathBuf)>,
}

impl GeneratedToken {
    /// Writes a new token. A process that took the port of a killed monitor may have been sent the old one.
    pub(crate) fn create(data: &Path) -> io::Result<Self> {
        let file = std::path::absolute(data.join(FILE))?;
        let _absent = (fs::remove_file(file.with_extension(URL_EXTENSION)), fs::remove_file(&file));
        let token = Zeroizing::new(hex::encode(rand::random::<[u8; 32]>()));
        writeln!(File::options().write(true).create_new(true).mode(0o600).open(&file)?, "{}", *token)?;
        Ok(Self { file, published: None })
    }

    /// Lets [`find`] find the token.
    pub(crate) fn publish(
        &mut self,
        address_file: &Path,
        address: SocketAddr,
        has_tls: bool,
    ) -> io::Result<()> {
        let url = AddressFile::write(&self.file.with_extension(URL_EXTENSION), address, has_tls)?;
        let path_file = address_file.with_extension(PATH_EXTENSION);
        let _absent =
            (fs::remove_file(address_file.with_extension(LINK_EXTENSION)), fs::remove_file(&path_file));
        File::create_new(&path_file)?.write_all(self.file.as_os_str().as_bytes())?;
        self.published = Some((url, path_file));
        Ok(())
    }
}

impl Drop for GeneratedToken {
    fn drop(&mut self) {
        for file in self.published.iter().map(|(_, path_file)| path_file).chain([&self.file]) {
            let _absent = fs::remove_file(file);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_is_found_only_for_its_own_url_and_removed_on_drop() {
        let folder = tempfile::tempdir().unwrap();
        let address_file = folder.path().join("ceph-mon.a.http");
        let mut token = GeneratedToken::create(folder.path()).unwrap();
        token.publish(&address_file, ([127, 0, 0, 1], 1).into(), false).unwrap();
        assert!(find(&address_file, "http://127.0.0.1:1").is_some());
        assert_eq!(find(&address_file, "http://127.0.0.1:2"), None);
        drop(token);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }

    /// `sos report` collects the run directory, and follows links.
    #[test]
    fn no_file_in_the_run_directory_leads_to_the_token() {
        let (data, run) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let address_file = run.path().join("ceph-mon.a.http");
        let mut token = GeneratedToken::create(data.path()).unwrap();
        std::os::unix::fs::symlink(&token.file, address_file.with_extension(LINK_EXTENSION)).unwrap();
        fs::write(token.file.with_extension(URL_EXTENSION), "http://127.0.0.1:1").unwrap();
        assert!(find(&address_file, "http://127.0.0.1:1").is_some(), "a running monitor of 0.3.0");
        token.publish(&address_file, ([127, 0, 0, 1], 1).into(), false).unwrap();
        let secret = fs::read_to_string(&token.file).unwrap();
        for file in fs::read_dir(run.path()).unwrap() {
            assert!(!fs::read_to_string(file.unwrap().path()).unwrap().contains(secret.trim()));
        }
    }
}
