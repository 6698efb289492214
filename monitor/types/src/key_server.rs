//! The cephx server's data, and the auth service's values in the store.
//!
//! ```text
//! KeyServerData: u8 1 | u64 version | u64 rotating_ver | map<EntityName, EntityAuth>
//!              | map<u32 service, RotatingSecrets>
//! auth/full_N:   u8 1 | u64 max_global_id | KeyServerData
//! auth/N:        u8 1 | { ENCODE(2,2){ u32 0, u64 max_global_id | u32 1, u32 2 (cephx), bl change } }
//! change:        u8 1 | u32 op | op 3: bl rotating | else: EntityName, EntityAuth
//! rotating:      u8 1 | u64 rotating_ver | map<u32 service, RotatingSecrets>
//! ```

use std::collections::BTreeMap;

use rpds::RedBlackTreeMapSync;

use crate::auth::{EntityAuth, RotatingSecrets};
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope, prefixed};
use crate::entity::{EntityName, EntityType};
use crate::release::Release;

/// Entities by name. Clones share structure, so changing one entity among ten thousand is cheap.
pub type Entities = RedBlackTreeMapSync<EntityName, EntityAuth>;

/// The state of the cephx key server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode)]
#[denc(byte = 1)]
pub struct KeyServerData {
    /// The auth service's version.
    pub version: u64,
    /// The version of the rotating keys.
    pub rotating_version: u64,
    /// Keys and capabilities.
    pub secrets: Entities,
    /// Rotating keys by service.
    pub rotating: BTreeMap<EntityType, RotatingSecrets>,
}

impl KeyServerData {
    /// Converts all entities to the encoding of `release`.
    pub fn convert_to_release(&mut self, release: Release) {
        // Usually none differs, and copying 75,000 entities would take a turn of 100 ms.
        let has_pending_key = release > Release::Pacific;
        for (name, auth) in &self.secrets.clone() {
            if auth.pending_key.is_some() != has_pending_key {
                let mut auth = auth.clone();
                auth.convert_to_release(release);
                self.secrets.insert_mut(name.clone(), auth);
            }
        }
    }

    /// Applies a change.
    pub fn apply(&mut self, change: &KeyServerChange) {
        match change {
            KeyServerChange::Nothing { .. } => {}
            KeyServerChange::Add { name, auth } => {
                self.secrets.insert_mut(name.clone(), auth.clone());
            }
            KeyServerChange::Remove { name, .. } => {
                self.secrets.remove_mut(name);
            }
            KeyServerChange::SetRotating(rotating) => {
                self.rotating_version = rotating.version;
                self.rotating.clone_from(&rotating.secrets);
            }
        }
    }
}

/// The value of `auth/full_N`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub struct AuthFull {
    /// The highest global ID that may have been issued.
    pub max_global_id: u64,
    pub keys: KeyServerData,
}

/// An [`AuthFull`] as ceph-mon may have stored it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredAuthFull {
    pub full: AuthFull,
    /// Whether a key without an entity name was left out. ceph-mon creates one for `fs authorize` with an empty name.
    /// No client can log in with it, and no command can name it.
    pub had_nameless: bool,
}

/// The value of `auth/N`: changes in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuthIncremental(pub Vec<AuthChange>);

/// One change of the auth service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AuthChange {
    /// Global IDs up to this one may be issued.
    MaxGlobalId(u64),
    Keys(KeyServerChange),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyServerChange {
    /// No change. The change of a key without an entity name decodes as this.
    Nothing {
        /// Unused.
        name: EntityName,
        /// Unused.
        auth: EntityAuth,
    },
    /// Adds or replaces an entity.
    Add {
        name: EntityName,
        /// The entity's complete new state.
        auth: EntityAuth,
    },
    /// Removes an entity.
    Remove {
        name: EntityName,
        /// Unused. An empty value is written.
        auth: EntityAuth,
    },
    /// Replaces all rotating keys.
    SetRotating(Rotating),
}

/// The rotating keys of all services.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub struct Rotating {
    /// The new [`KeyServerData::rotating_version`].
    pub version: u64,
    /// The rotating keys by service.
    pub secrets: BTreeMap<EntityType, RotatingSecrets>,
}

const AUTH_CEPHX: u32 = 2;
const TYPE_GLOBAL_ID: u32 = 0;
const TYPE_KEYS: u32 = 1;
const OP_NOTHING: u32 = 0;
const OP_ADD: u32 = 1;
const OP_REMOVE: u32 = 2;
const OP_SET_ROTATING: u32 = 3;

fn decode_entity(input: &mut Reader<'_>) -> Result<(Option<EntityName>, EntityAuth), DecodeError> {
    let (kind, id) = (EntityType::decode_unchecked(input)?, String::decode(input)?);
    Ok((kind.map(|kind| EntityName { kind, id }), Decode::decode(input)?))
}

/// Decodes the keys, and returns whether one without an entity name was left out.
fn decode_keys(input: &mut Reader<'_>) -> Result<(KeyServerData, bool), DecodeError> {
    input.version_byte("KeyServerData", 1)?;
    let (version, rotating_version) = Decode::decode(input)?;
    let (mut secrets, mut had_nameless) = (Entities::default(), false);
    for _ in 0..input.count(EntityName::SIZE_MIN + EntityAuth::SIZE_MIN)? {
        match decode_entity(input)? {
            (Some(name), auth) => secrets.insert_mut(name, auth),
            (None, _) => had_nameless = true,
        }
    }
    Ok((KeyServerData { version, rotating_version, secrets, rotating: Decode::decode(input)? }, had_nameless))
}

impl Decode for KeyServerData {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_keys(input).map(|(keys, _)| keys)
    }
}

impl Decode for StoredAuthFull {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.version_byte("AuthFull", 1)?;
        let max_global_id = Decode::decode(input)?;
        let (keys, had_nameless) = decode_keys(input)?;
        Ok(Self { full: AuthFull { max_global_id, keys }, had_nameless })
    }
}

impl Encode for KeyServerChange {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(1);
        let (op, name, auth) = match self {
            Self::SetRotating(rotating) => {
                OP_SET_ROTATING.encode(out);
                return prefixed(out, |out| rotating.encode(out));
            }
            Self::Nothing { name, auth } => (OP_NOTHING, name, auth),
            Self::Add { name, auth } => (OP_ADD, name, auth),
            Self::Remove { name, auth } => (OP_REMOVE, name, auth),
        };
        op.encode(out);
        name.encode(out);
        auth.encode(out);
    }
}

impl Decode for KeyServerChange {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.version_byte("KeyServerData::Incremental", 1)?;
        let op = u32::decode(input)?;
        if op == OP_SET_ROTATING {
            return Ok(Self::SetRotating(input.contained()?));
        }
        let (Some(name), auth) = decode_entity(input)? else {
            return Ok(Self::Nothing { name: EntityName::mon(), auth: EntityAuth::default() });
        };
        Ok(match op {
            OP_NOTHING => Self::Nothing { name, auth },
            OP_ADD => Self::Add { name, auth },
            OP_REMOVE => Self::Remove { name, auth },
            _ => return Err(DecodeError::Invalid { what: "key server change", value: op.into() }),
        })
    }
}

impl Encode for AuthChange {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 2, 2, |out| match self {
            Self::MaxGlobalId(id) => {
                TYPE_GLOBAL_ID.encode(out);
                id.encode(out);
            }
            Self::Keys(change) => {
                TYPE_KEYS.encode(out);
                AUTH_CEPHX.encode(out);
                prefixed(out, |out| change.encode(out));
            }
        });
    }
}

impl Decode for AuthChange {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("auth incremental", 2, |_, input| match u32::decode(input)? {
            TYPE_GLOBAL_ID => Ok(Self::MaxGlobalId(Decode::decode(input)?)),
            TYPE_KEYS => match u32::decode(input)? {
                AUTH_CEPHX => Ok(Self::Keys(input.contained()?)),
                other => Err(DecodeError::Invalid { what: "auth method", value: other.into() }),
            },
            other => Err(DecodeError::Invalid { what: "auth incremental type", value: other.into() }),
        })
    }
    const SIZE_MIN: usize = 18;
}

impl Encode for AuthIncremental {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(1);
        self.0.iter().for_each(|change| change.encode(out));
    }
}

impl Decode for AuthIncremental {
    /// The changes fill the value; there is no count.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.version_byte("auth value", 1)?;
        let mut changes = Vec::new();
        while input.remaining() > 0 {
            changes.push(AuthChange::decode(input)?);
        }
        Ok(Self(changes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crypto_key::CryptoKey;
    use crate::release::Release;
    use crate::time::UTime;

    #[test]
    fn conversion_copies_only_the_entities_that_differ() {
        let key = CryptoKey::aes(UTime::default(), [2; 16]);
        let mut data = KeyServerData::default();
        data.secrets.insert_mut(EntityName::mon(), EntityAuth::new(key, Release::Reef));
        let before = data.clone();
        data.convert_to_release(Release::Tentacle);
        assert!(data.secrets.ptr_eq(&before.secrets));
        data.convert_to_release(Release::Pacific);
        assert_eq!(data.secrets[&EntityName::mon()].pending_key, None);
        data.convert_to_release(Release::Quincy);
        assert_eq!(data, before);
    }

    #[test]
    fn changes_apply_in_order() {
        let key = CryptoKey::aes(UTime::default(), [2; 16]);
        let (name, auth) = (EntityName::mon(), EntityAuth::new(key, Release::Reef));
        let mut data = KeyServerData::default();
        data.apply(&KeyServerChange::Add { name: name.clone(), auth });
        assert_eq!(data.secrets.size(), 1);
        data.apply(&KeyServerChange::Remove { name, auth: EntityAuth::default() });
        assert!(data.secrets.is_empty());
        let secrets = BTreeMap::from([(EntityType::Auth, RotatingSecrets::default())]);
        data.apply(&KeyServerChange::SetRotating(Rotating { version: 7, secrets }));
        assert_eq!((data.rotating_version, data.rotating.len()), (7, 1));
    }
}
