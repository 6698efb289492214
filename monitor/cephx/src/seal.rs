//! Encryption of cephx values with either key type.
//!
//! ```text
//! plaintext = u8 1 | le64 0xff009cad8826aa55 | value        ("encode_encrypt" in CephxProtocol.h)
//! ```
//!
//! AES-128 uses one key for everything. aes256k derives separate keys for each [`Usage`], so that a blob of one
//! kind cannot be passed off as another.

use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::encode::{Decode, DecodeError, Encode, Reader, prefixed};
use rand_core::CryptoRng;
use zeroize::Zeroizing;

use crate::{aes128, aes256k};

/// The RFC 8009 key usage number of an encrypted value. The numbers were found by decrypting what Ceph 20.2.4
/// sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u32)]
pub enum Usage {
    /// The connection secret for a client, under its AUTH session key.
    ConnectionSecret = 0x03,
    /// A session key with its validity, under the principal's key or the AUTH session key.
    ServiceTicket = 0x04,
    /// A ticket blob on renewal, under the old AUTH session key.
    TicketBlob = 0x05,
    /// An authorizer's nonce, under a service session key.
    Authorize = 0x10,
    /// The challenge to an authorizer, under a service session key.
    AuthorizeChallenge = 0x11,
    /// The reply to an authorizer, under a service session key.
    AuthorizeReply = 0x12,
    /// Rotating secrets for a daemon, under its own key.
    RotatingSecrets = 0x20,
    /// The content of a ticket, under the service's rotating secret or, between monitors, the `mon.` key.
    TicketInfo = 0x30,
}

/// An encryption or decryption error. The receiver cannot distinguish a wrong key from corruption, and must not
/// reveal to the peer which it was.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The key's type cannot encrypt, or its length does not match its type.
    #[error("a key of type {kind} cannot be used; replace it with an aes or aes256k key")]
    UnusableKey {
        /// The key's type.
        kind: CryptoKind,
    },
    /// The data was not encrypted with this key and usage, or was altered in transit.
    #[error("the data cannot be decrypted with this key")]
    Damaged,
    /// The data was decrypted, but cannot be decoded.
    #[error("cannot decode the decrypted data: {0}")]
    Content(#[from] DecodeError),
}

/// Encrypts a value, without a length prefix.
///
/// # Errors
/// [`SealError::UnusableKey`].
pub fn encrypt(
    key: &CryptoKey,
    usage: Usage,
    value: &(impl Encode + ?Sized),
    rng: &mut dyn CryptoRng,
) -> Result<Vec<u8>, SealError> {
    let plain = encode_envelope(value);
    Ok(match cipher(key)? {
        Cipher::Aes128(key) => aes128::encrypt(key, &plain),
        Cipher::Aes256k(key) => aes256k::encrypt(key, usage as u32, &plain, rng),
    })
}

/// Decrypts a value that has no length prefix. Trailing bytes are ignored, as in Ceph.
///
/// # Errors
/// Any of [`SealError`].
pub fn decrypt<T: Decode>(key: &CryptoKey, usage: Usage, encrypted: &[u8]) -> Result<T, SealError> {
    let plain = match cipher(key)? {
        Cipher::Aes128(key) => aes128::decrypt(key, encrypted)?,
        Cipher::Aes256k(key) => aes256k::decrypt(key, usage as u32, encrypted)?,
    };
    let mut input = Reader::new(&plain);
    let envelope = <(u8, u64)>::decode(&mut input).map_err(|_| SealError::Damaged)?;
    if envelope != (ENVELOPE_VERSION, MAGIC) {
        return Err(SealError::Damaged);
    }
    Ok(T::decode(&mut input)?)
}

/// Encrypts a value and appends it with a length prefix.
pub(crate) fn encrypt_prefixed(
    out: &mut Vec<u8>,
    key: &CryptoKey,
    usage: Usage,
    value: &(impl Encode + ?Sized),
    rng: &mut dyn CryptoRng,
) -> Result<(), SealError> {
    let encrypted = encrypt(key, usage, value, rng)?;
    prefixed(out, |out| out.extend_from_slice(&encrypted));
    Ok(())
}

/// Reads and decrypts a length-prefixed value.
pub(crate) fn decrypt_prefixed<T: Decode>(
    key: &CryptoKey,
    usage: Usage,
    input: &mut Reader<'_>,
) -> Result<T, SealError> {
    decrypt(key, usage, input.slice()?)
}

const ENVELOPE_VERSION: u8 = 1;
const MAGIC: u64 = 0xff00_9cad_8826_aa55;

/// Returns the plaintext of a value: version, magic number and encoding.
pub(crate) fn encode_envelope(value: &(impl Encode + ?Sized)) -> Zeroizing<Vec<u8>> {
    let mut plain = Zeroizing::new(Vec::with_capacity(256));
    ENVELOPE_VERSION.encode(&mut plain);
    MAGIC.encode(&mut plain);
    value.encode(&mut plain);
    plain
}

/// A key's secret, with the length that its type requires.
pub(crate) enum Cipher<'a> {
    Aes128(&'a [u8; aes128::KEY_BYTES]),
    Aes256k(&'a [u8; aes256k::KEY_BYTES]),
}

pub(crate) fn cipher(key: &CryptoKey) -> Result<Cipher<'_>, SealError> {
    let unusable = || SealError::UnusableKey { kind: key.kind() };
    match key.kind() {
        CryptoKind::None => Err(unusable()),
        // Ceph ignores the rest of a longer secret (`CryptoAESKeyHandler::init`).
        CryptoKind::Aes => key.secret().first_chunk().map(Cipher::Aes128).ok_or_else(unusable),
        CryptoKind::Aes256k => key.secret().try_into().map(Cipher::Aes256k).map_err(|_| unusable()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{keys_of_both_types, rng};

    #[test]
    fn both_key_types_round_trip_and_reject_the_wrong_key() {
        for (key, other) in keys_of_both_types() {
            let encrypted = encrypt(&key, Usage::Authorize, &(7u64, 9u64), &mut rng()).unwrap();
            assert_eq!(decrypt(&key, Usage::Authorize, &encrypted), Ok((7u64, 9u64)));
            assert_eq!(decrypt::<(u64, u64)>(&other, Usage::Authorize, &encrypted), Err(SealError::Damaged));
        }
    }

    #[test]
    fn an_empty_key_cannot_encrypt() {
        let error = encrypt(&CryptoKey::default(), Usage::Authorize, &1u8, &mut rng());
        assert_eq!(error, Err(SealError::UnusableKey { kind: CryptoKind::None }));
    }

    #[test]
    fn a_long_aes_key_encrypts_with_its_first_16_bytes() {
        let key_of = |length: u8| {
            let mut bytes = vec![1, 0, 0, 0, 0, 0, 0, 0, 0, 0, length, 0];
            bytes.extend(0..length);
            CryptoKey::from_bytes(&bytes).unwrap()
        };
        let encrypted = encrypt(&key_of(32), Usage::Authorize, &7u64, &mut rng()).unwrap();
        assert_eq!(decrypt(&key_of(16), Usage::Authorize, &encrypted), Ok(7u64));
        let error = encrypt(&key_of(0), Usage::Authorize, &7u64, &mut rng());
        assert_eq!(error, Err(SealError::UnusableKey { kind: CryptoKind::Aes }));
    }
}
