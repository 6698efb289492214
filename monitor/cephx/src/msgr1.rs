//! The start of a login over msgr1, whose steps are carried by `MAuth` and `MAuthReply`.
//!
//! ```text
//! client                                                   monitor
//!   protocol 0   u8 version | methods | name | global_id  --->
//!                             <---  protocol 2, the global id, the server challenge
//!   protocol 2   proof, old ticket                        --->
//!                             <---  AUTH ticket, no connection secret, service tickets
//! ```
//! From the challenge on, [`ServerHandshake`] continues as over msgr2.

use hmac::{Hmac, KeyInit, Mac};
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::{Decode, Encode};
use mon_types::entity::EntityName;
use mon_types::features::Features;
use mon_types::id::GlobalId;
use sha2::Sha256;

use crate::aes128;
use crate::methods::RequiredMethods;
use crate::protocol::AUTH_MODE_MON;
use crate::rejection::Rejection;
use crate::seal::{Cipher, SealError, cipher};
use crate::server::{AuthView, Context, METHOD_CEPHX, ServerHandshake, Step};

/// Returns the signature of a message between daemons, given its checksums and lengths
/// (`CephxSessionHandler::_calc_signature`).
///
/// # Errors
/// [`SealError::UnusableKey`].
pub fn message_signature(session_key: &CryptoKey, summary: &[u8]) -> Result<u64, SealError> {
    let digest = match cipher(session_key)? {
        Cipher::Aes128(key) => aes128::encrypt(key, summary),
        Cipher::Aes256k(key) => {
            let unusable = |_| SealError::UnusableKey { kind: session_key.kind() };
            Hmac::<Sha256>::new_from_slice(key)
                .map_err(unusable)?
                .chain_update(summary)
                .finalize()
                .into_bytes()
                .to_vec()
        }
    };
    Ok(digest.as_chunks().0.iter().take(4).fold(0, |sum, word| sum ^ u64::from_le_bytes(*word)))
}

/// The payload of a client's first `MAuth`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Hello {
    /// 1 from librados, 2 from Linux; the fields are the same.
    pub version: u8,
    /// The authentication methods that the client supports.
    pub methods: Vec<u32>,
    /// The entity that it claims to be.
    pub entity: EntityName,
    /// The global ID that the client reclaims, or 0.
    pub global_id: GlobalId,
}

impl Hello {
    /// Chooses the method for a client with these features. As with ceph-mon (`AuthMethodList::pick`), cephx comes
    /// first: the client uses the chosen method with the OSDs too.
    ///
    /// # Errors
    /// The client supports no allowed method.
    pub fn method(
        &self,
        view: &AuthView,
        required: RequiredMethods,
        features: Features,
    ) -> Result<u32, Rejection> {
        if !view.ready {
            return Err(Rejection::NotReady);
        }
        match required.of(self.entity.kind).numbers().find(|method| self.methods.contains(method)) {
            Some(METHOD_CEPHX) if !features.contains(Features::CEPHX_V2) => Err(Rejection::CephxV1),
            Some(method) => Ok(method),
            None => Err(Rejection::Method(self.methods.first().copied().unwrap_or_default())),
        }
    }
}

impl ServerHandshake {
    /// Starts a login over msgr1 with the method that [`Hello::method`] chose.
    pub fn hello(&mut self, context: &mut Context<'_>, method: u32, hello: &Hello) -> Step {
        self.is_msgr1 = true;
        let mut request = vec![AUTH_MODE_MON];
        hello.entity.encode(&mut request);
        hello.global_id.encode(&mut request);
        self.request(context, method, &request)
    }
}
