//! cephx keys and keyrings in Ceph's format.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use rand::Rng;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

/// Generates a base64-encoded AES-128 key, which every Ceph release supports.
pub fn new_key(now: Timestamp) -> Zeroizing<String> {
    generate(AES, now)
}

/// Generates a key of the same type as `key`.
pub fn new_key_like(key: &str, now: Timestamp) -> Zeroizing<String> {
    generate(if is_aes256k(key) { AES256K } else { AES }, now)
}

/// Returns whether a base64-encoded key is of type aes256k.
pub fn is_aes256k(key: &str) -> bool {
    Zeroizing::new(STANDARD.decode(key).unwrap_or_default()).starts_with(&AES256K.0.to_le_bytes())
}

/// Returns a fingerprint that identifies a key without revealing it.
pub fn fingerprint(key: &str) -> String {
    hex::encode(&Sha256::digest(key)[..8])
}

/// Key types: Ceph's type ID, and the length of the secret in bytes.
const AES: (u16, u16) = (1, 16);
const AES256K: (u16, u16) = (2, 32);

/// Ceph's CryptoKey is type (u16), creation time (two u32), length (u16) and the secret, all little-endian.
fn generate((kind, length): (u16, u16), now: Timestamp) -> Zeroizing<String> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(44));
    bytes.extend(kind.to_le_bytes());
    bytes.extend(u32::try_from(now.as_second()).unwrap_or(0).to_le_bytes());
    bytes.extend(0u32.to_le_bytes());
    bytes.extend(length.to_le_bytes());
    let mut secret = Zeroizing::new([0u8; 32]);
    rand::rng().fill_bytes(secret.as_mut());
    bytes.extend(secret.iter().take(length.into()));
    Zeroizing::new(STANDARD.encode(&*bytes))
}

/// Returns the keyring for new monitors, with the keys of `mon.` and client.admin.
pub fn mon_keyring(mon: &str, admin: &str) -> Zeroizing<String> {
    Zeroizing::new(format!("[mon.]\n\tkey = {mon}\n\tcaps mon = \"allow *\"\n{}", &*admin_keyring(admin)))
}

/// Returns the keyring of client.admin.
pub fn admin_keyring(key: &str) -> Zeroizing<String> {
    let caps: String =
        ["mon", "osd", "mds", "mgr"].iter().map(|it| format!("\tcaps {it} = \"allow *\"\n")).collect();
    Zeroizing::new(format!("[client.admin]\n\tkey = {key}\n{caps}"))
}

/// Returns the key of client.admin in a keyring, if any.
pub fn parse_admin_key(keyring: &str) -> Option<Zeroizing<String>> {
    let section = keyring.split("[client.admin]").nth(1)?;
    let section = section.split('[').next()?;
    let line = section.lines().find_map(|line| line.trim().strip_prefix("key"))?;
    let key = line.trim_start().strip_prefix('=')?.trim();
    (!key.is_empty()).then(|| Zeroizing::new(key.to_owned()))
}

/// Returns the keyring with this key for `mon.`, or `None` if it has that key already.
pub fn with_mon_key(keyring: &str, key: &str) -> Option<Zeroizing<String>> {
    let section = keyring.split("[mon.]").nth(1)?.split('[').next()?;
    let old = section
        .lines()
        .find_map(|line| line.trim().strip_prefix("key")?.trim_start().strip_prefix('='))?
        .trim();
    (old != key && !old.is_empty()).then(|| Zeroizing::new(keyring.replacen(old, key, 1)))
}

/// Derives the read-only token that monitors accept beside an admin token (docs/reference/http.md). It needs no
/// option or file in their pods.
pub fn read_token(admin_token: &str) -> Zeroizing<String> {
    let token = admin_token.lines().next().unwrap_or_default().trim();
    let digest = Sha256::new().chain_update("read-only:").chain_update(token).finalize();
    Zeroizing::new(hex::encode(digest))
}

/// Generates a token for the monitors' HTTP endpoint.
pub fn new_token() -> Zeroizing<String> {
    let mut bytes = Zeroizing::new([0u8; 32]);
    rand::rng().fill_bytes(bytes.as_mut());
    Zeroizing::new(base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(*bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_cephs_format() {
        let now = Timestamp::from_second(0x0102_0304).unwrap();
        let (one, other) = (new_key(now), new_key(now));
        let bytes = STANDARD.decode(one.as_bytes()).unwrap();
        assert_eq!(bytes[..12], [1, 0, 4, 3, 2, 1, 0, 0, 0, 0, 16, 0]);
        assert_eq!(bytes.len(), 28);
        assert_ne!(one, other);
        assert_eq!(new_key_like(&one, now).len(), one.len());
        let strong = STANDARD.decode(new_key_like(&generate(AES256K, now), now).as_bytes()).unwrap();
        assert_eq!((strong[0], strong[10], strong.len()), (2, 32, 44));
    }

    #[test]
    fn the_administrators_key_is_found() {
        let keyring = mon_keyring("MONKEY==", "ADMINKEY==");
        assert_eq!(parse_admin_key(&keyring).unwrap().as_str(), "ADMINKEY==");
        assert!(parse_admin_key("[mon.]\n\tkey = x\n").is_none());
        assert!(new_token().len() >= 32);
        assert_eq!(with_mon_key(&keyring, "NEW=="), Some(mon_keyring("NEW==", "ADMINKEY==")));
        assert_eq!(with_mon_key(&keyring, "MONKEY=="), None);
    }
}
