//! Keys sort by their bytes, as in RocksDB. Their strings sort differently if they have escapes
//! ([`mon_types::text`]), so sorted maps hold keys in a sortable form: one character for each byte. ASCII stays as
//! it is.

use mon_types::text;

/// Converts a key to its sortable form.
pub(crate) fn sortable<T: AsRef<str> + From<String>>(key: T) -> T {
    if key.as_ref().is_ascii() {
        return key;
    }
    text::to_bytes(key.as_ref()).iter().copied().map(char::from).collect::<String>().into()
}

/// Converts the sortable form back to the key.
pub(crate) fn original<T: AsRef<str> + From<String>>(sortable: T) -> T {
    if sortable.as_ref().is_ascii() {
        return sortable;
    }
    let bytes: Vec<u8> = sortable.as_ref().chars().map(|c| c as u8).collect();
    text::from_bytes(&bytes).into_owned().into()
}
