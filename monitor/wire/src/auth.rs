//! Bodies of the frames that open a connection: HELLO and the authentication exchange. The payloads of the auth
//! methods are opaque here.

use std::fmt;

use bytes::Bytes;
use mon_types::addr::EntityAddr;
use mon_types::encode::{Decode, Encode};

/// An authentication method by its number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct AuthMethod(pub u32);

impl AuthMethod {
    /// No authentication.
    pub const NONE: Self = Self(1);
    pub const CEPHX: Self = Self(2);
}

impl fmt::Debug for AuthMethod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::NONE => f.write_str("none"),
            Self::CEPHX => f.write_str("cephx"),
            Self(other) => write!(f, "method {other}"),
        }
    }
}

/// The msgr2 connection mode, which applies after authentication.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u32)]
pub enum Mode {
    /// Plaintext with checksums.
    Crc = 1,
    /// Encrypted with AES-128-GCM.
    Secure = 2,
}

impl Mode {
    /// Returns the mode with this wire value.
    #[must_use]
    pub fn from_number(number: u32) -> Option<Self> {
        match number {
            1 => Some(Self::Crc),
            2 => Some(Self::Secure),
            _ => None,
        }
    }

    /// Returns the first of the peer's preferred modes that is allowed. The accepting side makes this choice.
    #[must_use]
    pub fn choose(preferred: &[u32], allowed: &[Self]) -> Option<Self> {
        preferred.iter().filter_map(|&number| Self::from_number(number)).find(|mode| allowed.contains(mode))
    }
}

/// HELLO: the sender's entity type, and the receiver's address as the sender sees it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Hello {
    /// The sender's entity type, as its wire value.
    pub kind: u8,
    /// The receiver's address, as the sender sees it.
    pub seen: EntityAddr,
}

/// AUTH_REQUEST, by the connecting side.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuthRequest {
    /// The requested auth method.
    pub method: AuthMethod,
    /// The wire values of the acceptable modes, in order of preference.
    pub preferred_modes: Vec<u32>,
    /// The method's initial payload.
    pub payload: Bytes,
}

/// AUTH_BAD_METHOD: a rejection. The connecting side may try another method on the same connection.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuthBadMethod {
    /// The method that was requested.
    pub method: AuthMethod,
    /// The reason, as a negative errno.
    pub result: i32,
    /// The allowed methods.
    pub methods: Vec<AuthMethod>,
    /// The wire values of the allowed modes.
    pub modes: Vec<u32>,
}

/// AUTH_DONE, by the accepting side.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuthDone {
    /// The connecting side's global ID, or 0 between monitors.
    pub global_id: u64,
    /// The wire value of the chosen mode.
    pub mode: u32,
    /// The method's final payload.
    pub payload: Bytes,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn auth_bad_method_layout() {
        // As ceph-mon sends it to a client without cephx: method 1 is rejected with EOPNOTSUPP.
        let body = AuthBadMethod {
            method: AuthMethod::NONE,
            result: -95,
            methods: vec![AuthMethod::CEPHX],
            modes: vec![2, 1],
        };
        let bytes = b"\x01\0\0\0\xa1\xff\xff\xff\x01\0\0\0\x02\0\0\0\x02\0\0\0\x02\0\0\0\x01\0\0\0";
        assert_eq!(body.to_bytes(), &bytes[..]);
        assert_eq!(AuthBadMethod::from_bytes(bytes), Ok(body));
    }

    #[test]
    fn the_accepting_side_follows_the_peer_s_order() {
        let both = [Mode::Crc, Mode::Secure];
        assert_eq!(Mode::choose(&[2, 1], &both), Some(Mode::Secure));
        assert_eq!(Mode::choose(&[1, 2], &both), Some(Mode::Crc));
        assert_eq!(Mode::choose(&[7, 1], &[Mode::Secure]), None);
    }
}
