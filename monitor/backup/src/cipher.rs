//! Encrypts the frames of an archive with AES-256-GCM.
//!
//! Each archive has its own key, derived with HKDF-SHA-256 from the secret and the archive's header, which contains
//! a random salt. An altered header therefore yields a different key. A frame's nonce is its index, so frames
//! cannot be reordered.

use std::fs::File;
use std::path::Path;

use mon_types::input;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

use crate::Error;

/// The content of a key file.
pub struct Secret {
    /// The secret for new backups, or why the file has none.
    current: Result<Zeroizing<String>, String>,
    /// The first line, if it is a comment or a PEM header. Earlier versions encrypted with it, so it still decrypts.
    former: Option<Zeroizing<String>>,
}

/// HKDF does not slow down guessing, so a short passphrase would protect nothing.
const SECRET_LEN_MIN: usize = 32;

impl Secret {
    /// Reads a key file: its first line that is not a comment.
    ///
    /// # Errors
    /// When the file is unreadable, or no backup can have been encrypted with it.
    pub fn read(file: &Path) -> Result<Self, Error> {
        let text = File::open(file).and_then(input::read_text).map_err(|error| error.to_string());
        let invalid = |why: &str| {
            format!(
                "cannot use the key file {}: {why}; create one with `openssl rand -hex 32`",
                file.display()
            )
        };
        match Self::of_text(&text.map_err(|why| Error::Key(invalid(&why)))?) {
            Self { current: Err(why), former: None } => Err(Error::Key(invalid(&why))),
            Self { current, former } => Ok(Self { current: current.map_err(|why| invalid(&why)), former }),
        }
    }

    #[cfg(test)]
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Some(Self::of_text(text)).filter(|secret| secret.current.is_ok())
    }

    fn of_text(text: &str) -> Self {
        let checked = |line: &str| match line.len() {
            SECRET_LEN_MIN.. => Ok(Zeroizing::new(line.to_owned())),
            _ => Err(format!("the key has fewer than {SECRET_LEN_MIN} characters")),
        };
        let current = input::secret_line(text).map_err(str::to_owned).and_then(checked);
        let first = text.lines().next().and_then(|line| checked(line.trim()).ok());
        Self { former: first.filter(|first| current.as_ref() != Ok(first)), current }
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

/// The key of one archive, and the number of its next frame.
pub(crate) struct Cipher {
    key: Result<LessSafeKey, String>,
    /// The key to try if the first frame does not decrypt.
    former: Option<LessSafeKey>,
    frame: u64,
}

impl Cipher {
    pub(crate) fn new(secret: &Secret, header: &[u8]) -> Result<Self, Error> {
        let derive = |secret: &Zeroizing<String>| {
            let extracted = Salt::new(HKDF_SHA256, header).extract(secret.as_bytes());
            let key = extracted.expand(&[b"moncluster backup"], &AES_256_GCM).map_err(failed)?;
            Ok::<_, Error>(LessSafeKey::new(key.into()))
        };
        let key = match &secret.current {
            Ok(current) => Ok(derive(current)?),
            Err(why) => Err(why.clone()),
        };
        Ok(Self { key, former: secret.former.as_ref().map(derive).transpose()?, frame: 0 })
    }

    pub(crate) fn encrypt(&mut self, frame: &mut Vec<u8>) -> Result<(), Error> {
        let nonce = self.next_nonce();
        let key = self.key.as_ref().map_err(|why| Error::Key(why.clone()))?;
        key.seal_in_place_append_tag(nonce, Aad::empty(), frame).map_err(failed)
    }

    pub(crate) fn decrypt(&mut self, frame: &mut Vec<u8>) -> Result<(), Error> {
        let nonce = self.next_nonce();
        if let Some(former) = self.former.take() {
            let same = Nonce::assume_unique_for_key(*nonce.as_ref());
            if former.open_in_place(same, Aad::empty(), &mut frame.clone()).is_ok() {
                self.key = Ok(former);
            }
        }
        let opened =
            self.key.as_ref().ok().and_then(|key| key.open_in_place(nonce, Aad::empty(), frame).ok());
        let length = match opened {
            Some(plain) => plain.len(),
            None if self.frame == 1 => {
                return Err(Error::Key(
                    "cannot decrypt the backup: wrong key, or the file was altered".into(),
                ));
            }
            None => return Err(Error::Invalid(format!("frame {} was altered", self.frame))),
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
    Ok(hex::encode(salt))
}

fn failed(_: ring::error::Unspecified) -> Error {
    Error::Key("the cryptography library failed".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "0123456789abcdef0123456789abcdef";
    const FIRST_LINES: [&str; 2] =
        ["# backup key of the Ceph monitors, do not delete", "-----BEGIN OPENSSH PRIVATE KEY-----"];

    fn encrypt(secret: &Secret) -> Result<[Vec<u8>; 2], Error> {
        let (mut cipher, mut frames) = (Cipher::new(secret, b"header")?, [b"one".to_vec(), b"two".to_vec()]);
        frames.iter_mut().try_for_each(|frame| cipher.encrypt(frame))?;
        Ok(frames)
    }

    fn decrypts(text: &str, mut frames: [Vec<u8>; 2]) -> bool {
        let mut cipher = Cipher::new(&Secret::of_text(text), b"header").unwrap();
        frames.iter_mut().all(|frame| cipher.decrypt(frame).is_ok()) && frames == [b"one", b"two"]
    }

    #[test]
    fn a_comment_or_pem_header_encrypts_nothing() {
        let [comment, pem] = FIRST_LINES;
        let whole = format!("{comment}\n{KEY}\n");
        let frames = encrypt(&Secret::of_text(&whole)).unwrap();
        assert!(decrypts(&whole, frames.clone()) && decrypts(KEY, frames.clone()));
        assert!(!decrypts(comment, frames));
        assert!(encrypt(&Secret::of_text(comment)).is_err());
        assert!(encrypt(&Secret::of_text(&format!("{pem}\n{KEY}\n"))).is_err());
    }

    #[test]
    fn a_backup_that_an_earlier_version_encrypted_with_the_first_line_stays_readable() {
        for first in FIRST_LINES {
            let frames =
                encrypt(&Secret { current: Ok(Zeroizing::new(first.into())), former: None }).unwrap();
            assert!(decrypts(&format!("{first}\n{KEY}\n"), frames), "{first}");
        }
    }
}
