//! `CryptoKey`: a cephx key as (type, creation time, bytes).
//!
//! ```text
//! CryptoKey: le16 type | utime created | le16 n | secret[n]
//! ```
//!
//! In text (keyrings, `auth` commands) a key is the base64 of exactly these bytes. The secret is wiped
//! when the key is dropped, is compared in constant time and never appears in `Debug`.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::time::UTime;

/// The cipher of a key, Ceph's `CEPH_CRYPTO_*`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u16)]
pub enum CryptoKind {
    /// No key: the type of an empty field.
    #[default]
    None = 0,
    /// AES-128-CBC with a fixed IV, in every release.
    Aes = 1,
    /// AES-256-CTS with HMAC-SHA384 (RFC 8009), from 20.2.4 on.
    Aes256k = 2,
}

/// A key with its secret.
#[derive(Clone, Default)]
pub struct CryptoKey {
    kind: CryptoKind,
    created: UTime,
    secret: Zeroizing<Vec<u8>>,
}

/// The error for an invalid key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadKey {
    /// The text is not base64.
    #[error("key is not base64 text")]
    NotBase64,
    /// The decoded bytes are not a valid key.
    #[error("key does not decode: {0}")]
    Malformed(#[from] DecodeError),
    /// The secret has the wrong length for the key type.
    #[error("a secret of {length} bytes is invalid for an {kind} key")]
    Length {
        /// The key type.
        kind: CryptoKind,
        /// The actual length in bytes.
        length: usize,
    },
}

impl CryptoKind {
    /// Returns the cipher with this wire value.
    #[must_use]
    pub fn from_number(number: u16) -> Option<Self> {
        Some(match number {
            0 => Self::None,
            1 => Self::Aes,
            2 => Self::Aes256k,
            _ => return None,
        })
    }

    /// Returns the name used in `key_type` arguments and in the monmap's cipher settings.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Aes => "aes",
            Self::Aes256k => "aes256k",
        }
    }

    /// Returns the length of a secret in bytes.
    #[must_use]
    pub fn secret_len(self) -> usize {
        match self {
            Self::None => 0,
            Self::Aes => 16,
            Self::Aes256k => 32,
        }
    }
}

impl fmt::Display for CryptoKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The error for an unknown cipher name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a cipher: use aes or aes256k")]
pub struct BadCryptoKind(pub String);

impl FromStr for CryptoKind {
    type Err = BadCryptoKind;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "none" => Ok(Self::None),
            "aes" => Ok(Self::Aes),
            "aes256k" => Ok(Self::Aes256k),
            other => Err(BadCryptoKind(other.into())),
        }
    }
}

impl CryptoKey {
    /// Creates a key from its parts.
    ///
    /// # Errors
    /// Returns [`BadKey::Length`] if the secret has the wrong length for `kind`.
    pub fn new(kind: CryptoKind, created: UTime, secret: Vec<u8>) -> Result<Self, BadKey> {
        let secret = Zeroizing::new(secret);
        match secret.len() {
            length if length == kind.secret_len() => Ok(Self { kind, created, secret }),
            length => Err(BadKey::Length { kind, length }),
        }
    }

    /// Creates an AES-128 key.
    #[must_use]
    pub fn aes(created: UTime, secret: [u8; 16]) -> Self {
        Self { kind: CryptoKind::Aes, created, secret: Zeroizing::new(secret.to_vec()) }
    }

    /// Creates an aes256k key.
    #[must_use]
    pub fn aes256k(created: UTime, secret: [u8; 32]) -> Self {
        Self { kind: CryptoKind::Aes256k, created, secret: Zeroizing::new(secret.to_vec()) }
    }

    /// Returns the cipher.
    #[must_use]
    pub fn kind(&self) -> CryptoKind {
        self.kind
    }

    /// Returns the creation time.
    #[must_use]
    pub fn created(&self) -> UTime {
        self.created
    }

    /// Returns the secret. That of a decoded key may be empty, or longer than [`CryptoKind::secret_len`].
    #[must_use]
    pub fn secret(&self) -> &[u8] {
        &self.secret
    }

    /// Returns whether the key has no secret.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.secret.is_empty()
    }

    /// Returns the key in base64, as keyrings store it.
    #[must_use]
    pub fn to_base64(&self) -> Zeroizing<String> {
        let mut bytes = Zeroizing::new(Vec::with_capacity(12 + self.secret.len()));
        self.encode(&mut bytes);
        Zeroizing::new(STANDARD.encode(bytes.as_slice()))
    }
}

impl FromStr for CryptoKey {
    type Err = BadKey;

    /// Parses the base64 form. Surrounding whitespace is ignored.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = Zeroizing::new(STANDARD.decode(text.trim()).map_err(|_| BadKey::NotBase64)?);
        // Only a stored key may have an unknown type.
        CryptoKind::from_stored(&bytes)?;
        Ok(Self::from_bytes(&bytes)?)
    }
}

impl PartialEq for CryptoKey {
    /// Compares the secrets in constant time.
    fn eq(&self, other: &Self) -> bool {
        self.kind == other.kind && self.created == other.created && self.secret.ct_eq(&other.secret).into()
    }
}

impl Eq for CryptoKey {}

impl fmt::Debug for CryptoKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CryptoKey({})", self.kind)
    }
}

impl Encode for CryptoKind {
    fn encode(&self, out: &mut Vec<u8>) {
        (*self as u16).encode(out);
    }
}

impl Decode for CryptoKind {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let number = u16::decode(input)?;
        Self::from_number(number)
            .ok_or_else(|| DecodeError::Invalid { what: "key type", value: number.into() })
    }
    const SIZE_MIN: usize = 2;
}

impl Encode for CryptoKey {
    fn encode(&self, out: &mut Vec<u8>) {
        self.kind.encode(out);
        self.created.encode(out);
        // The constructors admit only 0, 16 and 32, and the decoder reads the length as a u16.
        (self.secret.len() as u16).encode(out);
        out.extend_from_slice(&self.secret);
    }
}

impl Decode for CryptoKey {
    /// Also accepts what ceph-mon stores (`CryptoKey::_set_secret`): a secret that is too long, and an empty one of any
    /// type.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let kind = CryptoKind::from_bytes(input.take(CryptoKind::SIZE_MIN)?);
        let created = UTime::decode(input)?;
        let length = u16::decode(input)?;
        let kind = if length == 0 { kind.unwrap_or_default() } else { kind? };
        if (1..kind.secret_len()).contains(&usize::from(length)) {
            return Err(DecodeError::Invalid { what: "key length", value: length.into() });
        }
        let secret = Zeroizing::new(input.take(length.into())?.to_vec());
        Ok(Self { kind, created, secret })
    }
    const SIZE_MIN: usize = 12;
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Type 1, creation time 0, length 16, secret 00 01 .. 0f.
    const AES_TEXT: &str = "AQAAAAAAAAAAABAAAAECAwQFBgcICQoLDA0ODw==";

    #[test]
    fn text_is_the_base64_of_the_bytes() {
        let secret = std::array::from_fn(|i| i as u8);
        let key = CryptoKey::aes(UTime::default(), secret);
        assert_eq!(key.to_base64().as_str(), AES_TEXT);
        assert_eq!(AES_TEXT.parse(), Ok(key));
    }

    #[test]
    fn type_2_keys_start_with_ag_and_take_sixty_characters() {
        let text = CryptoKey::aes256k(UTime { sec: 0x6b03_5593, nsec: 1 }, [7; 32]).to_base64();
        assert!(text.starts_with("Ag") && text.len() == 60, "{} characters", text.len());
    }

    #[test]
    fn debug_hides_the_secret() {
        let key = CryptoKey::aes(UTime::default(), [0xab; 16]);
        assert_eq!(format!("{key:?}"), "CryptoKey(aes)");
    }

    #[test]
    fn wrong_lengths_and_types_are_rejected() {
        assert!(matches!(
            CryptoKey::new(CryptoKind::Aes, UTime::default(), vec![0; 15]),
            Err(BadKey::Length { length: 15, .. })
        ));
        assert!(matches!("AwAAAAAAAAAAAAAA".parse::<CryptoKey>(), Err(BadKey::Malformed(_))));
        assert_eq!("not base64!".parse::<CryptoKey>(), Err(BadKey::NotBase64));
    }

    #[test]
    fn empty_and_long_secrets_decode_unchanged() {
        for (length, is_valid) in [(0_u8, true), (1, false), (15, false), (17, true), (32, true)] {
            let mut bytes = vec![1, 0, 0, 0, 0, 0, 0, 0, 0, 0, length, 0];
            bytes.extend(0..length);
            let again = CryptoKey::from_bytes(&bytes).map(|key| key.to_bytes().to_vec());
            assert_eq!(again.ok(), is_valid.then_some(bytes), "{length}");
        }
    }
}
