//! Finds the damage of an SST file on which RocksDB would abort, because it uses those bytes without a checksum.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use crate::manifest::Fields;

pub(crate) const FOOTER_BYTES: u64 = 53;
const MAGIC: u64 = 0x88e2_41b7_85f4_cff7;
/// Each block is followed by its compression type and its checksum.
const TRAILER_BYTES: u64 = 5;
/// The flag in the last byte of a block that has a hash index. Only data blocks may have one.
const HASH_INDEX: u8 = 0x80;

/// Returns what is damaged. Other damage is left to RocksDB's checksums.
pub(crate) fn find_damage(table: &Path) -> io::Result<Option<&'static str>> {
    let (file, mut footer) = (File::open(table)?, [0; FOOTER_BYTES as usize]);
    let Some(footer_at) = file.metadata()?.len().checked_sub(FOOTER_BYTES) else { return Ok(None) };
    file.read_exact_at(&mut footer, footer_at)?;
    let Some([_, handles @ .., v0, v1, v2, v3]) = footer.strip_suffix(&MAGIC.to_le_bytes()) else {
        return Ok(None);
    };
    match u32::from_le_bytes([*v0, *v1, *v2, *v3]) {
        // Ceph does not write these versions, with which RocksDB would misread the compressed blocks.
        0 | 1 => return Ok(Some("an invalid format version in its footer")),
        2..=5 => {}
        _ => return Ok(None),
    }
    // The properties block precedes the metaindex. RocksDB parses it before it verifies its checksum.
    let metaindex_at = Fields(handles).varint().filter(|at| *at < footer_at);
    let Some(last_at) = metaindex_at.and_then(|at| at.checked_sub(TRAILER_BYTES + 1)) else {
        return Ok(None);
    };
    let mut last = [0];
    file.read_exact_at(&mut last, last_at)?;
    Ok((last[0] & HASH_INDEX != 0).then_some("an invalid properties block"))
}
