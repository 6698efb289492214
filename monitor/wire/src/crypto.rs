//! Secrets of a connection: the frame ciphers of secure mode and the signature that ends authentication.
//!
//! ```text
//! connection secret:  key 16 B | nonce A 12 B | nonce B 12 B | unused
//!                     the connecting side receives with A and sends with B, the accepting side the reverse
//! nonce:              fixed 4 B | le64 counter, one up after every block
//! ```
//! A nonce must never repeat under one key. Before the counter wraps around to its initial value, the cipher
//! returns an error and the connection must be re-established.

use std::fmt;
use std::sync::Arc;

use hmac::{Hmac, KeyInit, Mac};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use sha2::Sha256;
use subtle::ConstantTimeEq;
use zeroize::{Zeroize, ZeroizeOnDrop};

/// Bytes of an authentication tag after each encrypted block.
pub(crate) const TAG_LEN: usize = 16;

/// Bytes of a connection secret that are used.
const SECRET_LEN: usize = 40;

/// Key material: wiped when dropped, never printed.
#[derive(Clone, Default, Zeroize, ZeroizeOnDrop)]
pub struct Secret(Vec<u8>);

impl Secret {
    /// Takes ownership of the bytes.
    #[must_use]
    pub fn new(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    /// Returns the bytes.
    #[must_use]
    pub fn expose(&self) -> &[u8] {
        &self.0
    }

    /// Returns whether the secret is empty, as under `AUTH_NONE`.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl From<&[u8]> for Secret {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// An error from encrypting or decrypting a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CipherError {
    /// The connection secret from authentication is too short.
    #[error("connection secret has {0} bytes, secure mode needs 40")]
    SecretTooShort(usize),
    /// Every nonce was used once.
    #[error("all nonces of this connection are used: reconnect")]
    NoncesUsedUp,
    /// The block was tampered with, or the two sides have different keys.
    #[error("encrypted block does not authenticate")]
    NotAuthentic,
}

/// One direction of a secure connection.
pub(crate) struct Cipher {
    /// The key, shared by both directions. It is on the heap, so that moves leave no copies.
    key: Arc<Key>,
    fixed: [u8; 4],
    counter: u64,
    counter_first: u64,
    used_up: bool,
}

/// An AES-GCM key. ring calls it "less safe" because the caller manages the nonces.
struct Key(LessSafeKey);

/// Both directions, from one side's view.
pub(crate) struct CipherPair {
    pub(crate) rx: Cipher,
    pub(crate) tx: Cipher,
}

impl CipherPair {
    pub(crate) fn new(secret: &Secret, connector: bool) -> Result<Self, CipherError> {
        let bytes = secret.expose();
        let Some((key, nonces)) = bytes.get(..SECRET_LEN).and_then(|s| s.split_at_checked(16)) else {
            return Err(CipherError::SecretTooShort(bytes.len()));
        };
        let (a, b) = nonces.split_at(12);
        let (rx, tx) = if connector { (a, b) } else { (b, a) };
        let key = Arc::new(Key(expand_key(key).ok_or(CipherError::SecretTooShort(bytes.len()))?));
        Ok(Self { rx: Cipher::new(key.clone(), rx)?, tx: Cipher::new(key, tx)? })
    }
}

impl Cipher {
    fn new(key: Arc<Key>, nonce: &[u8]) -> Result<Self, CipherError> {
        let short = |_| CipherError::SecretTooShort(nonce.len());
        let (fixed, counter) = nonce.split_at(4);
        let counter = u64::from_le_bytes(counter.try_into().map_err(short)?);
        Ok(Self {
            key,
            fixed: fixed.try_into().map_err(short)?,
            counter,
            counter_first: counter,
            used_up: false,
        })
    }

    fn next_nonce(&mut self) -> Result<Nonce, CipherError> {
        if self.used_up {
            return Err(CipherError::NoncesUsedUp);
        }
        let mut nonce = [0; 12];
        nonce[..4].copy_from_slice(&self.fixed);
        nonce[4..].copy_from_slice(&self.counter.to_le_bytes());
        self.counter = self.counter.wrapping_add(1);
        self.used_up = self.counter == self.counter_first;
        Ok(Nonce::assume_unique_for_key(nonce))
    }

    /// Encrypts `block` in place and returns the tag that follows it on the wire.
    pub(crate) fn encrypt(&mut self, block: &mut [u8]) -> Result<[u8; TAG_LEN], CipherError> {
        let nonce = self.next_nonce()?;
        // Fails only for inputs beyond 64 GiB.
        let tag = self
            .key
            .0
            .seal_in_place_separate_tag(nonce, Aad::empty(), block)
            .map_err(|_| CipherError::NotAuthentic)?;
        tag.as_ref().try_into().map_err(|_| CipherError::NotAuthentic)
    }

    /// Decrypts `block`, which ends with its tag, in place. Returns the plaintext length.
    pub(crate) fn decrypt(&mut self, block: &mut [u8]) -> Result<usize, CipherError> {
        let nonce = self.next_nonce()?;
        let text =
            self.key.0.open_in_place(nonce, Aad::empty(), block).map_err(|_| CipherError::NotAuthentic)?;
        Ok(text.len())
    }
}

impl Drop for Key {
    /// ring does not wipe its keys, so another is written over this one.
    fn drop(&mut self) {
        if let Some(blank) = expand_key(&[0; 16]) {
            self.0 = blank;
            std::hint::black_box(&self.0);
        }
    }
}

fn expand_key(key: &[u8]) -> Option<LessSafeKey> {
    UnboundKey::new(&AES_128_GCM, key).ok().map(LessSafeKey::new)
}

/// All bytes of a handshake in each direction, kept until the signature is computed.
#[derive(Default)]
pub(crate) struct Transcript {
    pub(crate) received: Vec<u8>,
    pub(crate) sent: Vec<u8>,
}

/// Returns the body of `AUTH_SIGNATURE`: HMAC-SHA256 over one direction's bytes, or zeros without a session key.
pub(crate) fn signature(session_key: &Secret, bytes: &[u8]) -> [u8; 32] {
    if session_key.is_empty() {
        return [0; 32];
    }
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(session_key.expose()) else {
        return [0; 32]; // never: HMAC takes keys of any length
    };
    mac.update(bytes);
    mac.finalize().into_bytes().into()
}

/// Compares in constant time.
pub(crate) fn constant_time_eq(a: &[u8], b: &[u8]) -> bool {
    a.ct_eq(b).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair() -> (CipherPair, CipherPair) {
        let secret = Secret::new((0..64).collect());
        (CipherPair::new(&secret, true).unwrap(), CipherPair::new(&secret, false).unwrap())
    }

    #[test]
    fn blocks_round_trip_in_order() {
        let (mut connector, mut acceptor) = pair();
        for text in [b"first block".to_vec(), b"second".to_vec()] {
            let mut block = text.clone();
            let tag = connector.tx.encrypt(&mut block).unwrap();
            block.extend_from_slice(&tag);
            let length = acceptor.rx.decrypt(&mut block).unwrap();
            assert_eq!(block[..length], text);
        }
    }

    #[test]
    fn replayed_block_is_rejected() {
        let (mut connector, mut acceptor) = pair();
        let mut block = b"once".to_vec();
        let tag = connector.tx.encrypt(&mut block).unwrap();
        block.extend_from_slice(&tag);
        let mut again = block.clone();
        acceptor.rx.decrypt(&mut block).unwrap();
        assert_eq!(acceptor.rx.decrypt(&mut again), Err(CipherError::NotAuthentic));
    }

    #[test]
    fn the_cipher_stops_before_a_nonce_repeats() {
        let (mut connector, _) = pair();
        connector.tx.counter = connector.tx.counter_first.wrapping_sub(1);
        connector.tx.encrypt(&mut [0; 4]).unwrap();
        assert_eq!(connector.tx.encrypt(&mut [0; 4]), Err(CipherError::NoncesUsedUp));
    }

    #[test]
    fn short_secrets_are_rejected_and_secrets_are_not_printed() {
        let short = Secret::new(vec![7; 39]);
        assert_eq!(CipherPair::new(&short, true).err(), Some(CipherError::SecretTooShort(39)));
        assert_eq!(format!("{short:?}"), "Secret(..)");
    }

    #[test]
    fn without_a_key_the_signature_is_zero() {
        assert_eq!(signature(&Secret::default(), b"bytes"), [0; 32]);
        // RFC 4231, test case 2.
        let mac = signature(&Secret::from(&b"Jefe"[..]), b"what do ya want for nothing?");
        assert_eq!(mac[..4], [0x5b, 0xdc, 0xc1, 0x46]);
    }
}
