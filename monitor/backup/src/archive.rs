//! The backup file.
//!
//! ```text
//! "moncluster backup 1\n"
//! manifest "\n"                 JSON, never encrypted
//! { le32 length | frame }       a store transaction: deflated, then encrypted if the manifest has a salt
//! le32 length | frame           without content: the end
//! SHA-256                       of all bytes before it
//! ```

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;
use mon_types::encode::{Decode, Encode};
use mon_types::kv::Transaction;
use ring::digest::{Context, SHA256, SHA256_OUTPUT_LEN};
use serde::{Deserialize, Serialize};

use crate::Error;
use crate::cipher::{Cipher, Secret, random_salt};

/// Describes a backup. It contains no secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub fsid: String,
    /// The monitor that took the backup, without `mon.`.
    pub monitor: String,
    /// Unix time in milliseconds.
    pub created_ms: i64,
    /// Whether a quorum confirmed that the store had every acknowledged write.
    pub in_quorum: bool,
    pub paxos_version: u64,
    pub monmap_epoch: u64,
    pub osdmap_epoch: u64,
    /// The checksum of the file systems, ranks and OSD keys. A backup with another one than the cluster's is outdated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<u32>,
    /// Present if the backup is encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub salt: Option<String>,
}

/// A complete backup, as written or verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    #[serde(flatten)]
    pub manifest: Manifest,
    /// The number of store keys.
    pub keys: u64,
    /// The size of the file.
    pub bytes: u64,
    /// The checksum at the end of the file, in hexadecimal.
    pub checksum: String,
}

const MAGIC: &str = "moncluster backup ";
const VERSION: &str = "1\n";
const HEADER_BYTES_MAX: u64 = 4096;
/// Bounds what a damaged length can make a reader allocate. No store value comes near it.
const FRAME_BYTES_MAX: usize = 512 << 20;
/// The fastest level: backups run beside the monitor's own work.
const COMPRESSION_LEVEL: u8 = 1;

/// Checksum, cipher and counters for the bytes written or read so far.
struct Progress {
    manifest: Manifest,
    cipher: Option<Cipher>,
    digest: Context,
    keys: u64,
    bytes: u64,
}

impl Progress {
    fn new(manifest: Manifest, header: &[u8], secret: Option<&Secret>) -> Result<Self, Error> {
        let cipher = secret.map(|secret| Cipher::new(secret, header)).transpose()?;
        let mut progress = Self { manifest, cipher, digest: Context::new(&SHA256), keys: 0, bytes: 0 };
        progress.add(header);
        Ok(progress)
    }

    fn add(&mut self, bytes: &[u8]) {
        self.digest.update(bytes);
        self.bytes += bytes.len() as u64;
    }

    fn summary(self) -> Summary {
        let (bytes, checksum) = (self.bytes + SHA256_OUTPUT_LEN as u64, hex::encode(self.digest.finish()));
        Summary { manifest: self.manifest, keys: self.keys, bytes, checksum }
    }
}

/// Writes a backup. Without [`Writer::finish`] the result is invalid.
pub struct Writer<W> {
    out: W,
    progress: Progress,
}

impl<W: Write> Writer<W> {
    /// Writes the header. The backup is encrypted if there is a secret.
    ///
    /// # Errors
    /// Returns the I/O errors of `out`, as do the other methods.
    pub fn new(mut out: W, manifest: &Manifest, secret: Option<&Secret>) -> Result<Self, Error> {
        let manifest = Manifest { salt: secret.map(|_| random_salt()).transpose()?, ..manifest.clone() };
        let json = serde_json::to_string(&manifest).map_err(std::io::Error::other)?;
        let header = format!("{MAGIC}{VERSION}{json}\n");
        out.write_all(header.as_bytes())?;
        Ok(Self { out, progress: Progress::new(manifest, header.as_bytes(), secret)? })
    }

    pub fn write(&mut self, transaction: &Transaction) -> Result<(), Error> {
        let bytes = transaction.to_bytes();
        if bytes.len() > FRAME_BYTES_MAX / 2 {
            return Err(Error::Invalid(format!("a transaction of {} bytes is too large", bytes.len())));
        }
        self.progress.keys += transaction.ops().len() as u64;
        self.write_frame(compress_to_vec(&bytes, COMPRESSION_LEVEL))
    }

    pub fn finish(mut self) -> Result<Summary, Error> {
        self.write_frame(Vec::new())?;
        self.out.write_all(self.progress.digest.clone().finish().as_ref())?;
        self.out.flush()?;
        Ok(self.progress.summary())
    }

    fn write_frame(&mut self, mut frame: Vec<u8>) -> Result<(), Error> {
        if let Some(cipher) = &mut self.progress.cipher {
            cipher.encrypt(&mut frame)?;
        }
        for part in [&(frame.len() as u32).to_le_bytes()[..], &frame] {
            self.progress.add(part);
            self.out.write_all(part)?;
        }
        Ok(())
    }
}

/// Reads a backup. Nothing that it yields can be trusted before [`Reader::read_all`] has succeeded.
pub struct Reader<R> {
    input: BufReader<R>,
    progress: Progress,
}

impl<R: Read> Reader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// [`Error::Key`] for an encrypted backup without a secret, and also for an unencrypted one with a secret:
    /// otherwise an attacker with write access to the target could substitute a backup.
    pub fn new(input: R, secret: Option<&Secret>) -> Result<Self, Error> {
        let mut input = BufReader::new(input);
        let (manifest, header) = read_header(&mut input)?;
        let mismatch = match (&manifest.salt, secret) {
            (Some(_), None) => "the backup is encrypted: name its key with --backup-key-file",
            (None, Some(_)) => {
                "a key file is configured, but this backup is not encrypted: leave the key out to use it"
            }
            _ => return Ok(Self { input, progress: Progress::new(manifest, &header, secret)? }),
        };
        Err(Error::Key(mismatch.into()))
    }

    #[must_use]
    pub fn manifest(&self) -> &Manifest {
        &self.progress.manifest
    }

    /// Passes each transaction to `each`, then verifies the checksum.
    ///
    /// # Errors
    /// When the backup is truncated or altered, and those of `each`.
    pub fn read_all<E: From<Error>>(
        mut self,
        mut each: impl FnMut(Transaction) -> Result<(), E>,
    ) -> Result<Summary, E> {
        while let Some(transaction) = self.read_transaction()? {
            each(transaction)?;
        }
        let stored = hex::encode(read_exactly(&mut self.input, SHA256_OUTPUT_LEN)?);
        let summary = self.progress.summary();
        if stored != summary.checksum {
            return Err(Error::Invalid("the checksum does not match: the file was altered".into()).into());
        }
        if !self.input.fill_buf().map_err(Error::Io)?.is_empty() {
            return Err(Error::Invalid("there is data after its end".into()).into());
        }
        Ok(summary)
    }

    fn read_transaction(&mut self) -> Result<Option<Transaction>, Error> {
        let offset = self.progress.bytes;
        let damaged = || Error::Invalid(format!("the frame at byte {offset} is damaged"));
        let prefix = read_exactly(&mut self.input, 4)?;
        let length = u32::from_bytes(&prefix).map_err(|_| damaged())? as usize;
        if length > FRAME_BYTES_MAX {
            return Err(damaged());
        }
        let mut frame = read_exactly(&mut self.input, length)?;
        self.progress.add(&prefix);
        self.progress.add(&frame);
        if let Some(cipher) = &mut self.progress.cipher {
            cipher.decrypt(&mut frame)?;
        }
        if frame.is_empty() {
            return Ok(None);
        }
        let bytes = decompress_to_vec_with_limit(&frame, FRAME_BYTES_MAX).map_err(|_| damaged())?;
        let transaction = Transaction::from_bytes(&bytes).map_err(|_| damaged())?;
        self.progress.keys += transaction.ops().len() as u64;
        Ok(Some(transaction))
    }
}

/// Reads a whole backup without keeping its content.
///
/// # Errors
/// As [`Reader`].
pub fn verify(input: impl Read, secret: Option<&Secret>) -> Result<Summary, Error> {
    Reader::new(input, secret)?.read_all(|_| Ok(()))
}

/// Reads only the manifest, which needs no key and is not verified.
///
/// # Errors
/// When the header is invalid.
pub fn read_manifest(input: impl Read) -> Result<Manifest, Error> {
    Ok(read_header(&mut BufReader::new(input))?.0)
}

fn read_header(input: &mut impl BufRead) -> Result<(Manifest, Vec<u8>), Error> {
    let (mut input, mut header) = (input.take(HEADER_BYTES_MAX), Vec::new());
    let start = input.read_until(b'\n', &mut header)?;
    match header.strip_prefix(MAGIC.as_bytes()) {
        Some(version) if version == VERSION.as_bytes() => {}
        Some(_) => return Err(Error::Invalid("unknown format version; use a newer `mon`".into())),
        None => return Err(Error::Invalid("the file is not a monitor backup".into())),
    }
    input.read_until(b'\n', &mut header)?;
    let manifest = serde_json::from_slice(&header[start..]);
    Ok((manifest.map_err(|error| Error::Invalid(format!("its manifest is damaged: {error}")))?, header))
}

/// Allocates as the bytes arrive, not by the claimed length.
fn read_exactly(input: &mut impl Read, length: usize) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    match input.take(length as u64).read_to_end(&mut bytes) {
        Ok(read) if read == length => Ok(bytes),
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error.into()),
        Ok(_) | Err(_) => Err(Error::Invalid("the file is truncated".into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(letter: &str) -> Secret {
        Secret::parse(&letter.repeat(32)).unwrap()
    }

    fn content() -> Vec<Transaction> {
        let put = |key: &str| {
            let mut transaction = Transaction::new();
            transaction.put("auth", key, b"a cephx key".to_vec());
            transaction
        };
        vec![put("1"), Transaction::new(), put("2")]
    }

    fn archive(secret: Option<&Secret>) -> (Vec<u8>, Summary) {
        let mut bytes = Vec::new();
        let manifest = Manifest { monitor: "a".into(), paxos_version: 7, ..Manifest::default() };
        let mut writer = Writer::new(&mut bytes, &manifest, secret).unwrap();
        content().iter().for_each(|transaction| writer.write(transaction).unwrap());
        let summary = writer.finish().unwrap();
        (bytes, summary)
    }

    #[test]
    fn round_trip() {
        for secret in [None, Some(&secret("k"))] {
            let (bytes, written) = archive(secret);
            let mut read = Vec::new();
            let summary = Reader::new(&bytes[..], secret).unwrap().read_all::<Error>(|transaction| {
                read.push(transaction);
                Ok(())
            });
            assert_eq!((read, summary.unwrap()), (content(), written.clone()));
            assert_eq!((written.keys, written.bytes), (2, bytes.len() as u64));
            assert_eq!(read_manifest(&bytes[..]).unwrap(), written.manifest);
        }
    }

    #[test]
    fn truncation_and_alteration_are_rejected_at_every_byte() {
        for secret in [None, Some(&secret("k"))] {
            let (bytes, _) = archive(secret);
            for at in 0..bytes.len() {
                assert!(verify(&bytes[..at], secret).is_err(), "truncated at {at}");
                for mask in [1, 0x80] {
                    let mut altered = bytes.clone();
                    altered[at] ^= mask;
                    assert!(verify(&altered[..], secret).is_err(), "altered at {at}");
                }
            }
            assert!(verify(&[&bytes[..], b"x"].concat()[..], secret).is_err());
        }
    }

    #[test]
    fn a_recomputed_checksum_does_not_hide_changes_to_an_encrypted_backup() {
        let secret = secret("k");
        let (bytes, _) = archive(Some(&secret));
        let body = &bytes[..bytes.len() - SHA256_OUTPUT_LEN];
        for at in 0..body.len() {
            let mut altered = body.to_vec();
            altered[at] ^= 1;
            altered.extend_from_slice(ring::digest::digest(&SHA256, &altered).as_ref());
            assert!(verify(&altered[..], Some(&secret)).is_err(), "altered at {at}");
        }
    }

    #[test]
    fn the_key_must_match() {
        let error =
            |written: Option<&Secret>, read| verify(&archive(written).0[..], read).unwrap_err().to_string();
        let (right, wrong) = (secret("k"), secret("w"));
        assert!(error(Some(&right), Some(&wrong)).contains("wrong key"));
        assert!(error(Some(&right), None).contains("is encrypted"));
        assert!(error(None, Some(&right)).contains("not encrypted"));
        assert_ne!(archive(Some(&right)).1.checksum, archive(Some(&right)).1.checksum);
        assert!(Secret::parse("short\n").is_none());
    }
}
