//! Keys, bytes, an auth database and both sides of a handshake, for tests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use mon_types::auth::{EntityAuth, RotatingSecrets};
use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::GlobalId;
use mon_types::time::UTime;
use proptest::prelude::*;
use rand_chacha::ChaCha8Rng;
use rand_core::SeedableRng;

use crate::client::{ClientHandshake, ClientSession};
use crate::methods::RequiredMethods;
use crate::rejection::Rejection;
use crate::rotating::{SERVICES, rotate};
use crate::server::{AuthView, Authenticated, Context, METHOD_CEPHX, ServerHandshake, Step, TicketTtl};

pub(crate) use ::hex::encode as hex;

pub(crate) fn unhex(text: &str) -> Vec<u8> {
    hex::decode(text).unwrap()
}

pub(crate) fn rng() -> ChaCha8Rng {
    ChaCha8Rng::seed_from_u64(20)
}

pub(crate) fn at(sec: u32) -> UTime {
    UTime { sec, nsec: 0 }
}

pub(crate) fn key(kind: CryptoKind, fill: u8) -> CryptoKey {
    CryptoKey::new(kind, at(1), vec![fill; kind.secret_len()]).unwrap()
}

/// Returns two different keys of each type.
pub(crate) fn keys_of_both_types() -> [(CryptoKey, CryptoKey); 2] {
    [CryptoKind::Aes, CryptoKind::Aes256k].map(|kind| (key(kind, 0x41), key(kind, 0x42)))
}

pub(crate) const NOW: u32 = 1_700_000_000;
pub(crate) const KINDS: [CryptoKind; 2] = [CryptoKind::Aes, CryptoKind::Aes256k];

pub(crate) fn admin() -> EntityName {
    EntityName::new(EntityType::Client, "admin")
}

pub(crate) fn osd() -> EntityName {
    EntityName::new(EntityType::Osd, "0")
}

pub(crate) fn entity(kind: CryptoKind, fill: u8) -> EntityAuth {
    let mut auth = EntityAuth { key: key(kind, fill), ..EntityAuth::default() };
    auth.set_caps("mon", "allow rw");
    auth.set_caps("osd", "allow class-read");
    auth
}

pub(crate) fn view(principal: CryptoKind, service: CryptoKind) -> AuthView {
    let mut generator = rng();
    let ttl = TicketTtl::default();
    let rotating = SERVICES.map(|name| {
        let mut secrets = RotatingSecrets::default();
        let ttl = if name == EntityType::Auth { ttl.auth } else { ttl.service };
        rotate(&mut secrets, service, ttl, at(NOW), &mut generator);
        (name, secrets)
    });
    AuthView {
        ready: true,
        entities: [(admin(), entity(principal, 1)), (osd(), entity(principal, 2))].into_iter().collect(),
        rotating: Arc::new(BTreeMap::from(rotating)),
        mon: entity(principal, 3),
        mon_fallback: None,
        allowed_ciphers: BTreeSet::from(KINDS),
        service_cipher: service,
        allow_insecure_reclaim: false,
        ttl,
    }
}

pub(crate) fn with_entity(
    view: &AuthView,
    name: EntityName,
    change: impl FnOnce(&mut EntityAuth),
) -> AuthView {
    let mut view = view.clone();
    let mut auth = view.entities.get(&name).cloned().unwrap_or_default();
    change(&mut auth);
    view.entities.insert_mut(name, auth);
    view
}

/// The server's side of one connection.
pub(crate) struct Server<'a> {
    view: &'a AuthView,
    pub(crate) secure: bool,
    pub(crate) methods: RequiredMethods,
    handshake: ServerHandshake,
    rng: ChaCha8Rng,
}

impl<'a> Server<'a> {
    pub(crate) fn new(view: &'a AuthView) -> Self {
        Self {
            view,
            secure: true,
            methods: RequiredMethods::default(),
            handshake: ServerHandshake::new(),
            rng: rng(),
        }
    }

    /// Creates a server with a different random seed, and so different challenges and keys.
    pub(crate) fn with_other_seed(view: &'a AuthView) -> Self {
        Self { rng: ChaCha8Rng::seed_from_u64(1), ..Self::new(view) }
    }

    pub(crate) fn request(&mut self, method: u32, payload: &[u8]) -> Step {
        let (handshake, mut context) = self.parts();
        handshake.request(&mut context, method, payload)
    }

    pub(crate) fn more(&mut self, payload: &[u8]) -> Step {
        let (handshake, mut context) = self.parts();
        handshake.more(&mut context, payload)
    }

    pub(crate) fn global_id(&mut self, id: u64) -> Step {
        let (handshake, mut context) = self.parts();
        handshake.global_id(&mut context, Some(GlobalId(id)))
    }

    pub(crate) fn claimant(&self) -> Option<&EntityName> {
        self.handshake.claimant()
    }

    fn parts(&mut self) -> (&mut ServerHandshake, Context<'_>) {
        let context = Context {
            view: self.view,
            wall: at(NOW),
            secure: self.secure,
            methods: self.methods,
            rng: &mut self.rng,
        };
        (&mut self.handshake, context)
    }
}

pub(crate) fn more(step: Step) -> Bytes {
    match step {
        Step::More(payload) => payload,
        other => panic!("expected a challenge, got {other:?}"),
    }
}

pub(crate) fn done(step: Step) -> Authenticated {
    match step {
        Step::Done(authenticated) => *authenticated,
        other => panic!("expected Done, got {other:?}"),
    }
}

pub(crate) fn rejected(step: Step) -> Rejection {
    match step {
        Step::Rejected(refusal) => refusal,
        other => panic!("expected a rejection, got {other:?}"),
    }
}

/// Runs a handshake up to the step after the proof.
pub(crate) fn send_proof(server: &mut Server<'_>, client: &ClientHandshake) -> Step {
    let challenge = more(server.request(METHOD_CEPHX, &client.request()));
    let proof = client.respond_to_challenge(&challenge, &mut rng()).unwrap();
    server.more(&proof)
}

pub(crate) fn log_in(view: &AuthView, name: &EntityName, key: &CryptoKey) -> (Authenticated, ClientSession) {
    let mut server = Server::new(view);
    let client = ClientHandshake::new(name.clone(), key.clone());
    assert!(matches!(send_proof(&mut server, &client), Step::NeedGlobalId));
    let authenticated = done(server.global_id(4101));
    let session = client.finish(authenticated.global_id, &authenticated.payload).unwrap();
    (authenticated, session)
}

pub(crate) fn any_bytes() -> impl Strategy<Value = Vec<u8>> {
    proptest::collection::vec(any::<u8>(), 0..200)
}
