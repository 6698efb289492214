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

use mon_types::encode::{Decode, Encode};
use mon_types::entity::EntityName;
use mon_types::features::Features;
use mon_types::id::GlobalId;

use crate::protocol::AUTH_MODE_MON;
use crate::rejection::Rejection;
use crate::server::{AuthView, Context, METHOD_CEPHX, METHOD_NONE, ServerHandshake, Step};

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
    /// Chooses the method for a client with these features.
    ///
    /// # Errors
    /// The client supports no allowed method.
    pub fn method(&self, view: &AuthView, features: Features) -> Result<u32, Rejection> {
        if !view.ready {
            Err(Rejection::NotReady)
        } else if view.allow_none && self.methods.contains(&METHOD_NONE) {
            // Linux offers cephx even without a key, and cannot fall back to another method.
            Ok(METHOD_NONE)
        } else if !self.methods.contains(&METHOD_CEPHX) {
            Err(Rejection::Method(self.methods.first().copied().unwrap_or_default()))
        } else if !features.contains(Features::CEPHX_V2) {
            Err(Rejection::CephxV1)
        } else {
            Ok(METHOD_CEPHX)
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
