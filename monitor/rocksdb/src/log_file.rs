//! RocksDB's log format, used by both the WAL (`*.log`) and the manifest.
//!
//! ```text
//! 32 KiB blocks | record | record | ... | fewer than 7 bytes: zeros |
//! record         masked CRC-32C (le32) | length (le16) | type (u8) | payload
//! type           1 whole; 2 first, 3 middle, 4 last part of one that crosses blocks
//!                5 to 8 the same with the log's number (le32) after the type, for a file that held another log before
//! ```
//! Source: RocksDB's wiki, "Write Ahead Log File Format". RocksDB itself ends a log at the first invalid record and
//! skips records that begin with zeros, so the checks here need their own reader.
//!
//! A fragment's checksum does not cover its position, so a misdirected write could replace it with another fragment of
//! the file. A record of several pages therefore ends with a [`trailer`], in the padding that RocksDB skips.

pub(crate) const BLOCK: usize = 32 << 10;
const HEADER: usize = 7;
pub(crate) const NUMBERED_HEADER: usize = HEADER + 4;
pub(crate) const TRAILER: usize = 16;
/// Records of earlier versions end with a zero byte instead.
const TRAILER_MAGIC: [u8; 8] = *b"\xffmonWAL\xff";

/// The valid part of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LogFile {
    /// The complete records.
    pub(crate) records: Vec<Vec<u8>>,
    /// Offset just after the last complete record.
    pub(crate) end: usize,
    /// File length in bytes. Greater than `end` if invalid data follows the records.
    pub(crate) length: usize,
    /// Whether the records carry the file number, as those that moncluster writes do.
    pub(crate) is_numbered: bool,
}

/// A record type that moncluster does not write and cannot check (compressed logs).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UnknownFormat;

impl LogFile {
    pub(crate) fn scan(content: &[u8], number: u64) -> Result<Self, UnknownFormat> {
        let mut log = Self { records: Vec::new(), end: 0, length: content.len(), is_numbered: false };
        let mut at = 0;
        let mut parts: Option<Vec<u8>> = None;
        loop {
            let left_in_block = BLOCK - at % BLOCK;
            if left_in_block < if log.is_numbered { NUMBERED_HEADER } else { HEADER } {
                at += left_in_block;
                continue;
            }
            let Some(part) = content.get(at..).and_then(Fragment::read) else { return Ok(log) };
            if part.length() > left_in_block || part.log.is_some_and(|log| log != number as u32) {
                return Ok(log);
            }
            at += part.length();
            log.is_numbered |= part.log.is_some();
            match (part.kind, &mut parts) {
                (1, None) => log.records.push(part.payload.to_vec()),
                (2, None) => parts = Some(part.payload.to_vec()),
                (3, Some(parts)) => parts.extend_from_slice(part.payload),
                (4, Some(_)) => {
                    let mut whole = parts.take().unwrap_or_default();
                    whole.extend_from_slice(part.payload);
                    if log.is_numbered && contradicts_its_trailer(&whole) {
                        return Ok(log);
                    }
                    log.records.push(whole);
                }
                (1..=4, _) => return Ok(log),
                // The checksum is valid, so this type was written on purpose.
                _ => return Err(UnknownFormat),
            }
            if parts.is_none() {
                log.end = at;
            }
        }
    }

    /// Returns whether data follows the last valid record: a torn write, preallocated space, or damage.
    pub(crate) fn is_torn(&self) -> bool {
        // The padding at the end of a block is written with the next record.
        self.end < self.length
    }
}

/// One physical record.
struct Fragment<'a> {
    /// Record type, mapped to 1 to 4 also for records that carry a file number.
    kind: u8,
    log: Option<u32>,
    payload: &'a [u8],
}

impl<'a> Fragment<'a> {
    fn read(bytes: &'a [u8]) -> Option<Self> {
        let (header, rest) = bytes.split_first_chunk::<HEADER>()?;
        let [c0, c1, c2, c3, l0, l1, kind] = *header;
        let length = usize::from(u16::from_le_bytes([l0, l1]));
        let part = match kind {
            5..=8 => {
                let (log, rest) = rest.split_first_chunk()?;
                Self { kind: kind - 4, log: Some(u32::from_le_bytes(*log)), payload: rest.get(..length)? }
            }
            _ => Self { kind, log: None, payload: rest.get(..length)? },
        };
        let sum = crc32c::crc32c(&bytes[HEADER - 1..part.length()]);
        (mask(sum) == u32::from_le_bytes([c0, c1, c2, c3])).then_some(part)
    }

    fn length(&self) -> usize {
        self.payload.len() + if self.log.is_some() { NUMBERED_HEADER } else { HEADER }
    }
}

/// Fills in the header at the start of a record fragment.
pub(crate) fn write_numbered_header(part: &mut [u8], log: u32, is_first: bool, is_last: bool) {
    let length = (part.len() - NUMBERED_HEADER) as u16;
    part[4..6].copy_from_slice(&length.to_le_bytes());
    part[6] = match (is_first, is_last) {
        (true, true) => 5,
        (true, false) => 6,
        (false, false) => 7,
        (false, true) => 8,
    };
    part[HEADER..NUMBERED_HEADER].copy_from_slice(&log.to_le_bytes());
    let sum = mask(crc32c::crc32c(&part[HEADER - 1..]));
    part[..4].copy_from_slice(&sum.to_le_bytes());
}

/// Returns the last bytes of a record: the length (le32) and CRC-32C (le32) of its batch, and a magic number.
pub(crate) fn trailer(batch: &[u8]) -> Vec<u8> {
    [&(batch.len() as u32).to_le_bytes()[..], &crc32c::crc32c(batch).to_le_bytes(), &TRAILER_MAGIC].concat()
}

fn contradicts_its_trailer(record: &[u8]) -> bool {
    let Some((rest, found @ [l0, l1, l2, l3, ..])) = record.split_last_chunk::<TRAILER>() else {
        return false;
    };
    let batch = rest.get(..u32::from_le_bytes([*l0, *l1, *l2, *l3]) as usize);
    found.ends_with(&TRAILER_MAGIC) && batch.is_none_or(|batch| trailer(batch) != found)
}

/// Returns the payload if `bytes` begin with a valid fragment of WAL file `log`.
pub(crate) fn numbered_payload(bytes: &[u8], log: u32) -> Option<&[u8]> {
    Fragment::read(bytes).filter(|part| part.log == Some(log)).map(|part| part.payload)
}

/// Masks a CRC as RocksDB does, to guard against checksums of checksums.
fn mask(sum: u32) -> u32 {
    sum.rotate_right(15).wrapping_add(0xa282_ead8)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Encodes records as RocksDB writes them.
    pub(crate) fn encode_log(records: &[&[u8]]) -> Vec<u8> {
        let mut out: Vec<u8> = Vec::new();
        for record in records {
            let mut rest: &[u8] = record;
            let mut first = true;
            loop {
                let left = BLOCK - out.len() % BLOCK;
                if left < HEADER {
                    out.resize(out.len() + left, 0);
                    continue;
                }
                let (part, behind) = rest.split_at(rest.len().min(left - HEADER));
                rest = behind;
                let kind = match (first, rest.is_empty()) {
                    (true, true) => 1,
                    (true, false) => 2,
                    (false, false) => 3,
                    (false, true) => 4,
                };
                first = false;
                let sum = mask(crc32c::crc32c_append(crc32c::crc32c(&[kind]), part));
                out.extend_from_slice(&sum.to_le_bytes());
                out.extend_from_slice(&(part.len() as u16).to_le_bytes());
                out.push(kind);
                out.extend_from_slice(part);
                if rest.is_empty() {
                    break;
                }
            }
        }
        out
    }

    #[test]
    fn records_of_all_sizes_are_read() {
        let sizes = [0, 1, 100, BLOCK - 7, BLOCK - 6, 32_640, 70_000, 3 * BLOCK, 5];
        let records: Vec<Vec<u8>> = sizes.iter().map(|size| vec![*size as u8; *size]).collect();
        let parts: Vec<&[u8]> = records.iter().map(Vec::as_slice).collect();
        let content = encode_log(&parts);
        let log = LogFile::scan(&content, 1).unwrap();
        assert_eq!(log, LogFile { records, end: content.len(), length: content.len(), is_numbered: false });
        assert!(!log.is_torn());
    }

    #[test]
    fn scan_stops_at_the_first_damage() {
        let content = encode_log(&[b"one", b"two", b"three"]);
        let second = 10;
        for at in second..second + 10 {
            let mut damaged = content.clone();
            damaged[at] ^= 4;
            let log = LogFile::scan(&damaged, 1).unwrap();
            assert_eq!((log.records.len(), log.end, log.is_torn()), (1, second, true), "byte {at}");
        }
        for length in 0..content.len() {
            let log = LogFile::scan(&content[..length], 1).unwrap();
            assert!(log.end <= length && log.is_torn() == (log.end < length));
        }
    }

    #[test]
    fn unknown_record_types_are_not_checked() {
        let mut content = encode_log(&[b"one"]);
        content[6] = 9;
        let sum = mask(crc32c::crc32c_append(crc32c::crc32c(&[9]), b"one"));
        content[..4].copy_from_slice(&sum.to_le_bytes());
        assert_eq!(LogFile::scan(&content, 1), Err(UnknownFormat));
    }
}
