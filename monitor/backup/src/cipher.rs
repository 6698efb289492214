//! Encrypts the frames of an archive with AES-256-GCM.
//!
//! Each archive has its own key, derived with HKDF-SHA-256 from the secret and the archive's header, which contains
//! a random salt. An altered header therefore yields a different key. A frame's nonce is its index, so frames
//! cannot be reordered.

use std::path::Path;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

use crate::Error;

/// The content of a key file.
pub struct Secret(Zeroizing<String>);

/// HKDF does not slow down guessing, so a short passphrase would protect nothing.
const SECRET_LEN_MIN: usize = 32;

impl Secret {
    /// Reads the first line of a key file.
    ///
    /// # Errors
    /// When the file is unreadable or the line is too short.
    pub fn read(file: &Path) -> Result<Self, Error> {
        let invalid = |why: String| Error::Key(format!("cannot use the key file {}: {why}", file.display()));
        let text = Zeroizing::new(std::fs::read_to_string(file).map_err(|error| invalid(error.to_string()))?);
        Self::parse(&text).ok_or_else(|| {
            invalid(format!(
                "its first line has fewer than {SECRET_LEN_MIN} characters; create one with `openssl rand -hex 32`"
            ))
        })
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let line = text.lines().next()?.trim();
        (line.len() >= SECRET_LEN_MIN).then(|| Self(Zeroizing::new(line.into())))
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

/// The key of one archive, and the number of its next frame.
pub(crate) struct Cipher {
    key: LessSafeKey,
    frame: u64,
}

impl Cipher {
    pub(crate) fn new(secret: &Secret, header: &[u8]) -> Result<Self, Error> {
        let extracted = Salt::new(HKDF_SHA256, header).extract(secret.0.as_bytes());
        let key = extracted.expand(&[b"moncluster backup"], &AES_256_GCM).map_err(failed)?;
        Ok(Self { key: LessSafeKey::new(key.into()), frame: 0 })
    }

    pub(crate) fn encrypt(&mut self, frame: &mut Vec<u8>) -> Result<(), Error> {
        let nonce = self.next_nonce();
        self.key.seal_in_place_append_tag(nonce, Aad::empty(), frame).map_err(failed)
    }

    pub(crate) fn decrypt(&mut self, frame: &mut Vec<u8>) -> Result<(), Error> {
        let nonce = self.next_nonce();
        let length = match self.key.open_in_place(nonce, Aad::empty(), frame) {
            Ok(plain) => plain.len(),
            Err(_) if self.frame == 1 => {
                return Err(Error::Key(
                    "cannot decrypt the backup: wrong key, or the file was altered".into(),
                ));
            }
            Err(_) => return Err(Error::Invalid(format!("frame {} was altered", self.frame))),
        };
        frame.truncate(length);
        Ok(())
    }

    fn next_nonce(&mut self) -> Nonce {
        let mut nonce = [0; NONCE_LEN];
        nonce[..8].copy_from_slice(&self.frame.to_le_bytes());
        self.frame += 1;
        Nonce::assume_unique_for_key(nonce)
    }
}

pub(crate) fn random_salt() -> Result<String, Error> {
    let mut salt = [0; 32];
    SystemRandom::new().fill(&mut salt).map_err(failed)?;
    Ok(hex(&salt))
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn failed(_: ring::error::Unspecified) -> Error {
    Error::Key("the cryptography library failed".into())
}
