//! The token that a monitor generates for local programs, in place of the uid rule.
//!
//! ```text
//! MON_DATA/http_token_required     marks a monitor that has replaced a ceph-mon
//! MON_DATA/http_token              the token, new at each start
//! MON_DATA/http_token.url          the only URL to which `mon` sends it
//! RUN_DIR/ceph-mon.a.http-token    a link to the token, beside the address file
//! ```
//! The token is in the data directory, whose readers have all keys anyway. Rook and cephadm mount the run directory
//! into the containers of other daemons, so that neither holds the token nor decides where it is sent.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::fs::{OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::address_file::AddressFile;
use crate::exit::{Exit, Failed};

const MARKER: &str = "http_token_required";
const FILE: &str = "http_token";
const URL_EXTENSION: &str = "url";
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
    let file = fs::canonicalize(address_file.with_extension(LINK_EXTENSION)).ok()?;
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
        let link = address_file.with_extension(LINK_EXTENSION);
        let _absent = fs::remove_file(&link);
        symlink(&self.file, &link)?;
        self.published = Some((url, link));
        Ok(())
    }
}

impl Drop for GeneratedToken {
    fn drop(&mut self) {
        for file in self.published.iter().map(|(_, link)| link).chain([&self.file]) {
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
}
