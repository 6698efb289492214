//! Prints entities in three forms.

use bytes::Bytes;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::keyring::Keyring;
use serde_json::{Map, Value, json};

use crate::command::arguments::Format;
use crate::command::format;

/// Formats a key without its entity.
pub(super) fn key(form: Format, key: &CryptoKey, end: &str) -> Bytes {
    let text = key.to_base64();
    format::text_or_json(form, || format!("{}{end}", text.as_str()), || json!({ "key": text.as_str() }))
}

/// Formats an entity as keyring text or JSON.
pub(super) fn keyring(form: Format, name: &EntityName, auth: &EntityAuth) -> Bytes {
    let text = || Keyring::single(name.clone(), auth.clone()).to_text().to_string();
    format::text_or_json(form, text, || json!([entity(name, auth)]))
}

/// Formats an entity as `get-or-create` prints it: the text form omits caps.
pub(super) fn keyring_without_caps(form: Format, name: &EntityName, auth: &EntityAuth) -> Bytes {
    let bare = EntityAuth { caps: Default::default(), ..auth.clone() };
    let text = || Keyring::single(name.clone(), bare).to_text().to_string();
    format::text_or_json(form, text, || json!([entity(name, auth)]))
}

pub(super) fn entity(name: &EntityName, auth: &EntityAuth) -> Value {
    let mut out = Map::new();
    out.insert("entity".into(), name.to_string().into());
    out.insert("key".into(), auth.key.to_base64().as_str().into());
    if let Some(pending) = auth.pending() {
        out.insert("pending_key".into(), pending.to_base64().as_str().into());
    }
    let caps: Map<_, _> =
        auth.caps_text().map(|(service, text)| (service.to_owned(), Value::from(text))).collect();
    out.insert("caps".into(), caps.into());
    out.into()
}
