//! Ceph's CRC-32C.

/// Computes CRC-32C as Ceph does, without the customary inversions. `before` is the checksum of the preceding
/// bytes, or 0 at the start.
#[must_use]
pub fn ceph_crc32c(before: u32, bytes: &[u8]) -> u32 {
    !crc32c::crc32c_append(!before, bytes)
}
