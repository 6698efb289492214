//! The value of `kv/N`: the config keys that one version changed.
//!
//! ```text
//! map<string key, optional<bl>>     none: the key was removed
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;

use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::text;

/// The changed keys with their new values, or `None` for removed keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct KvDelta(pub BTreeMap<String, Option<Bytes>>);

/// A validated [`KvDelta`] in its stored encoding. Every commit is passed to several readers, and most need few or
/// none of its keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredKvDelta(Bytes);

impl StoredKvDelta {
    /// Validates an encoded delta.
    ///
    /// # Errors
    /// See [`KvDelta::from_stored`].
    pub fn new(bytes: Bytes) -> Result<Self, DecodeError> {
        let mut input = Reader::new(&bytes);
        for _ in 0..u32::decode(&mut input)? {
            decode_change(&mut input)?;
        }
        Ok(Self(bytes.slice(..bytes.len() - input.remaining())))
    }

    /// Returns the changed keys with their new values.
    pub fn iter(&self) -> impl Iterator<Item = (Cow<'_, str>, Option<&[u8]>)> {
        self.iter_prefix("")
    }

    /// Returns the changes whose key starts with `prefix`.
    pub fn iter_prefix(&self, prefix: &str) -> impl Iterator<Item = (Cow<'_, str>, Option<&[u8]>)> {
        let mut input = Reader::new(&self.0[size_of::<u32>()..]);
        let prefix = text::to_bytes(prefix);
        let changes = std::iter::from_fn(move || decode_change(&mut input).ok());
        changes
            .filter(move |(key, _)| key.starts_with(&prefix))
            .map(|(key, value)| (text::from_bytes(key), value))
    }

    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.0.len()
    }
}

impl From<&KvDelta> for StoredKvDelta {
    fn from(delta: &KvDelta) -> Self {
        Self(delta.to_bytes())
    }
}

fn decode_change<'a>(input: &mut Reader<'a>) -> Result<(&'a [u8], Option<&'a [u8]>), DecodeError> {
    Ok((input.slice()?, bool::decode(input)?.then(|| input.slice()).transpose()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_delta_matches_decoded_and_rejects_truncation() {
        let delta = KvDelta(
            [("a".into(), Some("1".into())), ("b".into(), None), ("c".into(), Some("".into()))].into(),
        );
        let bytes = delta.to_bytes();
        let stored = StoredKvDelta::new(bytes.clone()).unwrap();
        assert!(stored.iter().eq([
            ("a".into(), Some(&b"1"[..])),
            ("b".into(), None),
            ("c".into(), Some(&b""[..]))
        ]));
        assert!(stored.iter_prefix("b").eq([("b".into(), None)]));
        let with_key = |key: &[u8]| StoredKvDelta::new((1u32, (key, false)).to_bytes());
        assert!(with_key("ä".as_bytes()).unwrap().iter().eq([("ä".into(), None)]));
        assert!(with_key(&[0xff]).unwrap().iter_prefix("\u{10ffff}").eq([("\u{10ffff}".into(), None)]));
        assert!((0..bytes.len()).all(|length| StoredKvDelta::new(bytes.slice(..length)).is_err()));
        assert_eq!(StoredKvDelta::new([&bytes[..], &[0; 5]].concat().into()), StoredKvDelta::new(bytes));
    }
}
