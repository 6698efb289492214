//! msgr2 framing: segments in plaintext with checksums (CRC mode), or encrypted (secure mode).
//!
//! ```text
//! preamble 32 B:  u8 tag | u8 segments | 4 * (le32 length, le16 alignment) | u8 flags | u8 0 | le32 crc of the 28 B
//! crc mode:       preamble | segment 0, le32 crc (nothing if empty) | segments 1..3 | epilogue
//!   epilogue 13 B u8 status | 3 * le32 crc            only with more than one segment
//! secure mode:    [preamble | first 48 B of segment 0] tag | [rest of segment 0] tag | [segments 1..3 | epilogue] tag
//!   every part zero-padded to 16 B, the first always 48; epilogue = u8 status | 15 B zero
//! ```
//! Trailing empty segments are not sent. The preamble's checksum starts from 0 and the others from -1. None is
//! inverted at the end. A frame with the status "aborted" is discarded.
//! Source: msgr2 protocol, "Frame format" (msgr2.1); checked against Ceph 16, 18 and 20.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::crypto::{Cipher, CipherError, TAG_LEN};
use crate::tag::Tag;

/// The maximum number of segments in a frame.
pub const SEGMENTS_MAX: usize = 4;
/// The largest read buffer, in bytes, that is kept after its frame. A larger one is released even if the next frame
/// has begun: thousands of connections must not each keep room for their largest message.
const BUFFER_KEPT_MAX: usize = 16 << 10;

const PREAMBLE_LEN: usize = 32;
const PREAMBLE_CRC_AT: usize = 28;
const INLINE_LEN: usize = 48;
const EPILOGUE_CRC_LEN: usize = 13;
const BLOCK: usize = 16;
const EPILOGUE_SECURE_LEN: usize = BLOCK;
const STATUS_MASK: u8 = 0x0f;
const STATUS_ABORTED: u8 = 0x01;
const STATUS_COMPLETE: u8 = 0x0e;
const ALIGNMENT: [u16; SEGMENTS_MAX] = [8, 8, 8, 4096];

/// A received frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    pub tag: Tag,
    /// The segments. Those that were not sent are empty.
    pub segments: [Bytes; SEGMENTS_MAX],
}

/// The error for an invalid frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// A tag that msgr2.1 does not have.
    #[error("unknown frame tag {0}")]
    UnknownTag(u8),
    /// There are no segments or more than four, or the last one is empty.
    #[error("frame with a wrong number of segments: {0}")]
    Segments(u8),
    /// The flags indicate compression, which was not negotiated.
    #[error("frame flags {0:#x} were not negotiated")]
    Flags(u8),
    /// The frame exceeds the size limit.
    #[error("frame of {bytes} bytes, at most {bytes_max} are accepted here")]
    TooLarge {
        /// The size in the preamble, in bytes.
        bytes: u64,
        /// The limit in bytes.
        bytes_max: usize,
    },
    /// The frame was corrupted in transit.
    #[error("checksum mismatch in {0}")]
    Checksum(&'static str),
    /// The epilogue's status is neither complete nor aborted.
    #[error("unknown frame status {0:#x}")]
    Status(u8),
    /// Secure mode failed.
    #[error(transparent)]
    Cipher(#[from] CipherError),
}

/// Computes Ceph's CRC-32C, which takes a seed and has no final inversion.
pub(crate) fn crc32c(seed: u32, bytes: &[u8]) -> u32 {
    !::crc32c::crc32c_append(!seed, bytes)
}

fn padded(length: usize) -> usize {
    length.next_multiple_of(BLOCK)
}

#[derive(Debug, Clone, Copy)]
struct Preamble {
    tag: Tag,
    count: usize,
    lengths: [usize; SEGMENTS_MAX],
}

impl Preamble {
    fn encode(tag: Tag, segments: &[&[u8]]) -> [u8; PREAMBLE_LEN] {
        let mut out = [0; PREAMBLE_LEN];
        out[0] = tag as u8;
        out[1] = segments.len() as u8;
        for (i, segment) in segments.iter().enumerate() {
            let at = 2 + 6 * i;
            out[at..at + 4].copy_from_slice(&(segment.len() as u32).to_le_bytes());
            out[at + 4..at + 6].copy_from_slice(&ALIGNMENT[i].to_le_bytes());
        }
        let crc = crc32c(0, &out[..PREAMBLE_CRC_AT]);
        out[PREAMBLE_CRC_AT..].copy_from_slice(&crc.to_le_bytes());
        out
    }

    fn decode(mut bytes: &[u8], bytes_max: usize) -> Result<Self, FrameError> {
        let crc = crc32c(0, &bytes[..PREAMBLE_CRC_AT]);
        if crc.to_le_bytes() != bytes[PREAMBLE_CRC_AT..PREAMBLE_LEN] {
            return Err(FrameError::Checksum("preamble"));
        }
        let tag = bytes.get_u8();
        let tag = Tag::from_number(tag).ok_or(FrameError::UnknownTag(tag))?;
        let number = bytes.get_u8();
        let count = usize::from(number);
        if !(1..=SEGMENTS_MAX).contains(&count) {
            return Err(FrameError::Segments(number));
        }
        let mut lengths = [0; SEGMENTS_MAX];
        let mut total = 0;
        for (i, length) in lengths.iter_mut().enumerate() {
            let announced = bytes.get_u32_le();
            bytes.advance(2);
            if i < count {
                *length = announced as usize;
                total += u64::from(announced);
            }
        }
        if count > 1 && lengths[count - 1] == 0 {
            return Err(FrameError::Segments(number));
        }
        if total > bytes_max as u64 {
            return Err(FrameError::TooLarge { bytes: total, bytes_max });
        }
        match bytes.get_u8() {
            0 => Ok(Self { tag, count, lengths }),
            flags => Err(FrameError::Flags(flags)),
        }
    }

    /// Returns the number of bytes that follow the frame's first block.
    fn rest_len(&self, secure: bool) -> usize {
        let later = &self.lengths[1..self.count];
        if secure {
            let first = padded(self.lengths[0]);
            let first = if first > INLINE_LEN { first - INLINE_LEN + TAG_LEN } else { 0 };
            let later_len: usize = later.iter().map(|&l| padded(l)).sum();
            first + if later.is_empty() { 0 } else { later_len + EPILOGUE_SECURE_LEN + TAG_LEN }
        } else {
            let first = if self.lengths[0] > 0 { self.lengths[0] + 4 } else { 0 };
            let later_len: usize = later.iter().sum();
            first + if later.is_empty() { 0 } else { later_len + EPILOGUE_CRC_LEN }
        }
    }
}

/// Splits a byte stream into frames.
#[derive(Default)]
pub(crate) struct FrameReader {
    buffer: BytesMut,
    cipher: Option<Cipher>,
    /// The preamble of the incomplete frame and, in secure mode, the decrypted start of segment 0.
    partial_frame: Option<(Preamble, Bytes)>,
}

impl FrameReader {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the number of buffered bytes, including the decrypted start of a frame.
    pub(crate) fn incomplete_bytes(&self) -> usize {
        self.buffer.len() + self.partial_frame.as_ref().map_or(0, |(_, start)| start.len())
    }

    /// Returns the received bytes that were not yet returned as frames.
    pub(crate) fn pending(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    /// Switches to secure mode, starting with the next frame.
    pub(crate) fn enable_encryption(&mut self, cipher: Cipher) {
        self.cipher = Some(cipher);
    }

    /// Returns the next complete frame. Its raw bytes are appended to `transcript` if there is one.
    pub(crate) fn next(
        &mut self,
        bytes_max: usize,
        mut transcript: Option<&mut Vec<u8>>,
    ) -> Result<Option<Frame>, FrameError> {
        loop {
            let (preamble, inline) = match self.partial_frame.take() {
                Some(begun) => begun,
                None => match self.read_preamble(bytes_max, transcript.as_deref_mut())? {
                    Some(begun) => begun,
                    None => return Ok(None),
                },
            };
            let rest_len = preamble.rest_len(self.cipher.is_some());
            if self.buffer.len() < rest_len {
                self.partial_frame = Some((preamble, inline));
                return Ok(None);
            }
            let rest = self.buffer.split_to(rest_len);
            // An empty buffer is released too. By the next message it would have left the CPU cache, unlike a new
            // one.
            if self.buffer.is_empty() || rest_len > BUFFER_KEPT_MAX.max(self.buffer.len()) {
                self.buffer = BytesMut::from(&self.buffer[..]);
            }
            if let Some(transcript) = transcript.as_deref_mut() {
                transcript.extend_from_slice(&rest);
            }
            let (status, segments) = match &mut self.cipher {
                Some(cipher) => read_secure(cipher, &preamble, &inline, rest)?,
                None => read_crc(&preamble, rest.freeze())?,
            };
            match status & STATUS_MASK {
                STATUS_COMPLETE => return Ok(Some(Frame { tag: preamble.tag, segments })),
                STATUS_ABORTED => {}
                status => return Err(FrameError::Status(status)),
            }
        }
    }

    fn read_preamble(
        &mut self,
        bytes_max: usize,
        transcript: Option<&mut Vec<u8>>,
    ) -> Result<Option<(Preamble, Bytes)>, FrameError> {
        let length = if self.cipher.is_some() { PREAMBLE_LEN + INLINE_LEN + TAG_LEN } else { PREAMBLE_LEN };
        if self.buffer.len() < length {
            return Ok(None);
        }
        let mut block = self.buffer.split_to(length);
        if let Some(transcript) = transcript {
            transcript.extend_from_slice(&block);
        }
        if let Some(cipher) = &mut self.cipher {
            let length = cipher.decrypt(&mut block)?;
            block.truncate(length);
        }
        let preamble = Preamble::decode(&block, bytes_max)?;
        block.advance(PREAMBLE_LEN);
        Ok(Some((preamble, block.freeze())))
    }
}

type StatusAndSegments = (u8, [Bytes; SEGMENTS_MAX]);

/// Verifies a checksum. Peers with `ms_crc_data = false`, which tuning guides recommend, send 0 and verify none.
fn checksum_matches(segment: &[u8], checksum: u32) -> bool {
    checksum == 0 || crc32c(u32::MAX, segment) == checksum
}

/// Splits and verifies a CRC-mode frame. `rest` has exactly the length that the preamble specifies.
fn read_crc(preamble: &Preamble, mut rest: Bytes) -> Result<StatusAndSegments, FrameError> {
    let mut segments = [const { Bytes::new() }; SEGMENTS_MAX];
    if preamble.lengths[0] > 0 {
        segments[0] = rest.split_to(preamble.lengths[0]);
        if !checksum_matches(&segments[0], rest.get_u32_le()) {
            return Err(FrameError::Checksum("segment 0"));
        }
    }
    if preamble.count == 1 {
        return Ok((STATUS_COMPLETE, segments));
    }
    for (segment, &length) in segments.iter_mut().zip(&preamble.lengths).take(preamble.count).skip(1) {
        *segment = rest.split_to(length);
    }
    let status = rest.get_u8();
    for segment in &segments[1..preamble.count] {
        if !checksum_matches(segment, rest.get_u32_le()) {
            return Err(FrameError::Checksum("a later segment"));
        }
    }
    Ok((status, segments))
}

/// Decrypts a secure-mode frame.
fn read_secure(
    cipher: &mut Cipher,
    preamble: &Preamble,
    inline: &Bytes,
    mut rest: BytesMut,
) -> Result<StatusAndSegments, FrameError> {
    let mut segments = [const { Bytes::new() }; SEGMENTS_MAX];
    let first = preamble.lengths[0];
    segments[0] = if padded(first) > INLINE_LEN {
        let mut block = rest.split_to(padded(first) - INLINE_LEN + TAG_LEN);
        cipher.decrypt(&mut block)?;
        let mut whole = BytesMut::with_capacity(first);
        whole.extend_from_slice(inline);
        whole.extend_from_slice(&block[..first - INLINE_LEN]);
        whole.freeze()
    } else {
        inline.slice(..first)
    };
    if preamble.count == 1 {
        return Ok((STATUS_COMPLETE, segments));
    }
    cipher.decrypt(&mut rest)?;
    let mut rest = rest.freeze();
    for (segment, &length) in segments.iter_mut().zip(&preamble.lengths).take(preamble.count).skip(1) {
        *segment = rest.slice(..length);
        rest.advance(padded(length));
    }
    Ok((rest.get_u8(), segments))
}

/// Turns frames into bytes.
#[derive(Default)]
pub(crate) struct FrameWriter {
    cipher: Option<Cipher>,
}

impl FrameWriter {
    /// Switches to secure mode, starting with the next frame.
    pub(crate) fn enable_encryption(&mut self, cipher: Cipher) {
        self.cipher = Some(cipher);
    }

    /// Appends a frame. Trailing empty segments are omitted, but the first is always sent.
    pub(crate) fn write(
        &mut self,
        tag: Tag,
        segments: [&[u8]; SEGMENTS_MAX],
        out: &mut BytesMut,
    ) -> Result<(), CipherError> {
        let last = segments.iter().rposition(|s| !s.is_empty()).unwrap_or(0);
        let segments = &segments[..=last];
        let preamble = Preamble::encode(tag, segments);
        // Reserves room up front, or the last few bytes of a large frame would reallocate all of it.
        let around = PREAMBLE_LEN + INLINE_LEN + EPILOGUE_SECURE_LEN + 3 * TAG_LEN;
        out.reserve(around + segments.iter().map(|segment| padded(segment.len())).sum::<usize>());
        match &mut self.cipher {
            Some(cipher) => write_secure(cipher, &preamble, segments, out),
            None => {
                write_crc(&preamble, segments, out);
                Ok(())
            }
        }
    }
}

fn write_crc(preamble: &[u8; PREAMBLE_LEN], segments: &[&[u8]], out: &mut BytesMut) {
    out.put_slice(preamble);
    let (first, later) = (segments[0], &segments[1..]);
    if !first.is_empty() {
        out.put_slice(first);
        out.put_u32_le(crc32c(u32::MAX, first));
    }
    if later.is_empty() {
        return;
    }
    later.iter().for_each(|segment| out.put_slice(segment));
    out.put_u8(STATUS_COMPLETE);
    for i in 0..SEGMENTS_MAX - 1 {
        out.put_u32_le(later.get(i).map_or(0, |segment| crc32c(u32::MAX, segment)));
    }
}

fn write_secure(
    cipher: &mut Cipher,
    preamble: &[u8; PREAMBLE_LEN],
    segments: &[&[u8]],
    out: &mut BytesMut,
) -> Result<(), CipherError> {
    let (first, later) = (segments[0], &segments[1..]);
    let (inline, rest) = first.split_at(first.len().min(INLINE_LEN));
    let start = out.len();
    out.put_slice(preamble);
    put_padded(out, inline, INLINE_LEN);
    encrypt_block(cipher, out, start)?;
    if !rest.is_empty() {
        let start = out.len();
        put_padded(out, rest, padded(rest.len()));
        encrypt_block(cipher, out, start)?;
    }
    if !later.is_empty() {
        let start = out.len();
        later.iter().for_each(|segment| put_padded(out, segment, padded(segment.len())));
        put_padded(out, &[STATUS_COMPLETE], EPILOGUE_SECURE_LEN);
        encrypt_block(cipher, out, start)?;
    }
    Ok(())
}

fn put_padded(out: &mut BytesMut, bytes: &[u8], length: usize) {
    out.put_slice(bytes);
    out.put_bytes(0, length - bytes.len());
}

fn encrypt_block(cipher: &mut Cipher, out: &mut BytesMut, start: usize) -> Result<(), CipherError> {
    let tag = cipher.encrypt(&mut out[start..])?;
    out.put_slice(&tag);
    Ok(())
}

#[cfg(test)]
mod tests;
