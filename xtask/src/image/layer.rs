//! One layer of an image: a tar archive in a file, possibly compressed.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use sha2::{Digest, Sha256};

/// Magic bytes, and the name of both the program that decompresses and the media type's suffix.
const COMPRESSIONS: [(&[u8], &str); 2] = [(&[0x1f, 0x8b], "gzip"), (&[0x28, 0xb5, 0x2f, 0xfd], "zstd")];

#[derive(Debug)]
pub(super) struct Layer {
    pub(super) path: PathBuf,
    /// SHA-256 of the file, in hex.
    pub(super) digest: String,
    pub(super) size: u64,
    compression: Option<&'static str>,
}

impl Layer {
    pub(super) fn open(path: &Path) -> Result<Self> {
        let mut file = File::open(path).with_context(|| format!("cannot read layer {}", path.display()))?;
        let (mut hash, mut size, mut compression) = (Sha256::new(), 0, None);
        let mut buffer = vec![0; 1 << 20];
        while let count @ 1.. = file.read(&mut buffer)? {
            if size == 0 {
                compression = COMPRESSIONS.iter().find(|(magic, _)| buffer.starts_with(magic)).map(|it| it.1);
            }
            hash.update(&buffer[..count]);
            size += count as u64;
        }
        Ok(Self { path: path.into(), digest: hex::encode(hash.finalize()), size, compression })
    }

    pub(super) fn media_type(&self) -> String {
        let suffix = self.compression.map(|name| format!("+{name}")).unwrap_or_default();
        format!("application/vnd.oci.image.layer.v1.tar{suffix}")
    }

    /// Calls `visit` with the path, without a leading `./` or `/`, and the content of each entry.
    pub(super) fn visit(&self, mut visit: impl FnMut(&str, &mut dyn Read) -> io::Result<()>) -> Result<()> {
        let mut entries = |input: &mut dyn Read| -> io::Result<()> {
            for entry in tar::Archive::new(&mut *input).entries()? {
                let mut entry = entry?;
                let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
                visit(path.trim_start_matches("./").trim_start_matches('/'), &mut entry)?;
            }
            // The decompressor fails if the padding is left unread.
            io::copy(input, &mut io::sink()).map(drop)
        };
        let file = File::open(&self.path)?;
        let damaged = || format!("layer sha256:{} is damaged", self.digest);
        let Some(program) = self.compression else {
            return entries(&mut BufReader::new(file)).with_context(damaged);
        };
        let child = Command::new(program).arg("-dc").stdin(file).stdout(Stdio::piped()).spawn();
        let mut child = child.with_context(|| format!("a layer is compressed with {program}: install it"))?;
        let read = child.stdout.take().map_or(Ok(()), |output| entries(&mut BufReader::new(output)));
        let status = child.wait()?;
        read.with_context(damaged)?;
        ensure!(status.success(), damaged());
        Ok(())
    }
}

pub(super) fn digest(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}
