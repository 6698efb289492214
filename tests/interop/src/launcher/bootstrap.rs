//! The keyrings and the monmap of a new cluster.

use std::fs;
use std::time::SystemTime;

use anyhow::Result;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::Encode;
use mon_types::entity::EntityName;
use mon_types::keyring::Keyring;
use mon_types::monmap::{CipherPolicy, MonInfo, MonMap};
use mon_types::time::UTime;

use super::Launcher;
use crate::outcome::RunOutcome;

impl Launcher {
    /// Writes `mon.keyring`, `admin.keyring` and `monmap`, with Ceph's tools if there are any. `members` are names
    /// with their address vectors. `key_type` is `aes` or `aes256k`; only Ceph 20 has that choice.
    pub fn bootstrap(&self, fsid: &str, members: &[(&str, String)], key_type: &str) -> Result<()> {
        let Some(root) = &self.ceph_root else { return self.bootstrap_without_ceph(fsid, members) };
        let (folder, release) = (self.chroot_path("")?, root.release);
        let members: String =
            members.iter().map(|(name, addrs)| format!(" --addv {name} '{addrs}'")).collect();
        // By default, monmaptool 20 creates a map that allows only the new key type.
        let ciphers = match release >= 20 && key_type == "aes" {
            true => {
                "--auth-service-cipher=aes --auth-allowed-ciphers=aes,aes256k --auth-preferred-cipher=aes"
            }
            false => "",
        };
        let key_type = if release >= 20 { format!("--key-type {key_type}") } else { String::new() };
        let script = format!(
            "cd {}
             ceph-authtool -C admin.keyring -n client.admin --gen-key {key_type} \
                 --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *' --cap mds 'allow *'
             ceph-authtool -C mon.keyring -n mon. --gen-key {key_type} --cap mon 'allow *'
             ceph-authtool mon.keyring --import-keyring admin.keyring
             monmaptool --create --fsid {fsid} --set-min-mon-release {release} --enable-all-features {ciphers} {members} monmap",
            folder.display()
        );
        RunOutcome::run(root.tool("sh").args(["-ec", &script]), "")?.ok().map(drop)
    }

    fn bootstrap_without_ceph(&self, fsid: &str, members: &[(&str, String)]) -> Result<()> {
        let now = UTime::from_duration(SystemTime::UNIX_EPOCH.elapsed()?);
        let entity = |services: &[&str]| {
            let mut auth = EntityAuth { key: CryptoKey::aes(now, rand::random()), ..EntityAuth::default() };
            services.iter().for_each(|service| auth.set_caps(service, "allow *"));
            auth
        };
        let mut keyring = Keyring::single("client.admin".parse()?, entity(&["mon", "osd", "mds", "mgr"]));
        fs::write(self.folder.join("admin.keyring"), keyring.to_text().as_bytes())?;
        keyring.entities.insert(EntityName::mon(), entity(&["mon"]));
        fs::write(self.folder.join("mon.keyring"), keyring.to_text().as_bytes())?;
        let ciphers = Some(CipherPolicy::compatible());
        let mut monmap =
            MonMap { fsid: fsid.parse()?, created: now, changed: now, ciphers, ..MonMap::default() };
        for (name, addrs) in members {
            monmap.add(MonInfo { time_added: Some(now), ..MonInfo::new(*name, addrs.parse()?) })?;
        }
        monmap.rank_by_address();
        Ok(fs::write(self.folder.join("monmap"), monmap.to_bytes())?)
    }
}
