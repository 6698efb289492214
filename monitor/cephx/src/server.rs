//! The monitor's side of a handshake.
//!
//! ```text
//! client                                          monitor
//!   AUTH_REQUEST   10 | name | global_id  ------>   known method, cluster ready
//!                  <------  AUTH_REPLY_MORE   1 | server challenge
//!   AUTH_REQUEST_MORE   proof, old ticket ------>   proof holds, id new or rightly reclaimed
//!                                                   (pause: NeedGlobalId, for a new one)
//!                  <------  AUTH_DONE   AUTH ticket, connection secret, service tickets
//! ```
//! Another monitor sends an authorizer instead (see `authorizer`). A handshake is checked against an [`AuthView`],
//! an immutable snapshot of the auth database; each step may get a newer one.

use bytes::Bytes;
use mon_types::auth::EntityAuth;
use mon_types::caps::MonCap;
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::{Decode, Encode, Reader};
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::GlobalId;
use mon_types::time::UTime;
use rand_core::CryptoRng;
use zeroize::Zeroizing;

use crate::authorizer::{ReceivedAuthorizer, decrypt_authorizer};
use crate::grant::{Owner, encode_auth_ticket, encode_service_tickets};
use crate::methods::RequiredMethods;
pub use crate::methods::{METHOD_CEPHX, METHOD_NONE};
use crate::proof::{self, Challenges};
use crate::protocol::{
    AUTH_MODE_AUTHORIZER, AUTH_MODE_MON, Authenticate, CONNECTION_SECRET_BYTES, GET_AUTH_SESSION_KEY,
    ServerChallenge,
};
use crate::rejection::Rejection;
use crate::seal::{Usage, encrypt_prefixed};
use crate::ticket::SECRET_ID_MON;
pub use crate::view::{AuthView, TicketTtl};

/// The inputs of one handshake step.
pub struct Context<'a> {
    /// The current snapshot of the auth database.
    pub view: &'a AuthView,
    /// Wall-clock time.
    pub wall: UTime,
    /// Whether the connection will be in secure mode, and needs a secret for it.
    pub secure: bool,
    /// The methods that peers may use.
    pub methods: RequiredMethods,
    /// The source of challenges and keys.
    pub rng: &'a mut dyn CryptoRng,
}

/// The caller's next action after a handshake step.
#[derive(Debug)]
pub enum Step {
    /// Send `AUTH_REPLY_MORE` with this payload.
    More(Bytes),
    /// The proof is valid, but the client needs a new global ID: call [`ServerHandshake::global_id`].
    NeedGlobalId,
    /// Send `AUTH_DONE`.
    Done(Box<Authenticated>),
    /// Send `AUTH_BAD_METHOD` with [`Rejection::code`] and close.
    Rejected(Rejection),
}

/// The result of a successful handshake.
pub struct Authenticated {
    pub entity: EntityName,
    /// The peer's global ID; 0 for a monitor.
    pub global_id: GlobalId,
    /// The peer's mon caps as text; empty for a monitor, to which caps do not apply.
    pub caps: String,
    /// The key that signs the handshake; `None` without authentication.
    pub session_key: Option<CryptoKey>,
    /// The source of the secure mode keys; empty in crc mode.
    pub connection_secret: Zeroizing<Vec<u8>>,
    /// The payload of `AUTH_DONE`.
    pub payload: Bytes,
    /// Whether the peer presented the `mon.` ticket, which only monitors can issue.
    pub is_monitor: bool,
    /// How the peer obtained its global ID.
    pub origin: IdOrigin,
    /// The entity's pending key, if the peer authenticated with it.
    pub used_pending_key: Option<CryptoKey>,
    /// The server's challenge, which a client also uses for renewals in the session; 0 for other peers.
    pub challenge: u64,
}

/// How a client obtained its global ID (`global_id_status_t`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IdOrigin {
    /// Newly allocated.
    New,
    /// Newly allocated, to a legacy client that may be unable to reclaim it securely.
    NewToLegacy,
    /// Reclaimed with the matching ticket.
    Reclaimed,
    /// Reclaimed without a valid ticket, which `allow_insecure_reclaim` permits for legacy clients.
    ReclaimedInsecurely,
    /// The peer is a monitor, which has no global ID, or did not authenticate.
    None,
}

impl IdOrigin {
    /// Returns Ceph's name for the status.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::New => "new_ok",
            Self::NewToLegacy => "new_not_exposed",
            Self::Reclaimed => "reclaim_ok",
            Self::ReclaimedInsecurely => "reclaim_insecure",
            Self::None => "none",
        }
    }
}

/// The server side of a handshake on an incoming connection.
#[derive(Debug, Default)]
pub struct ServerHandshake {
    state: State,
    claimant: Option<EntityName>,
    /// msgr1 has no connection secret, not even an empty one.
    pub(crate) is_msgr1: bool,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Start,
    /// A client was sent a challenge.
    Client {
        login: Login,
        challenge: u64,
    },
    /// A monitor was sent a challenge.
    Monitor {
        challenge: u64,
    },
    /// A client has proven its key and waits for a global ID.
    Proven(Proven),
    /// An unauthenticated client waits for a global ID.
    Unauthenticated {
        entity: EntityName,
    },
    Finished,
}

/// The entity that logs in.
#[derive(Debug)]
struct Login {
    entity: EntityName,
    /// The global ID that the client reclaims.
    claimed: Option<GlobalId>,
}

/// A client whose key is proven.
#[derive(Debug)]
struct Proven {
    entity: EntityName,
    /// The key that the client proved; the reply is encrypted with it.
    key: CryptoKey,
    used_pending_key: bool,
    challenge: u64,
    other_keys: u32,
    is_msgr1: bool,
    origin: IdOrigin,
    /// The session key of the old AUTH ticket, if the client presented one. The new ticket is encrypted with it.
    old_session_key: Option<CryptoKey>,
}

impl ServerHandshake {
    /// Creates a handshake in its initial state.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the name that the peer claims, verified or not. Its ID part is exactly as the peer sent it.
    #[must_use]
    pub fn claimant(&self) -> Option<&EntityName> {
        self.claimant.as_ref()
    }

    /// Handles `AUTH_REQUEST`. This restarts the handshake, because a client may retry with another method after a
    /// rejection.
    pub fn request(&mut self, context: &mut Context<'_>, method: u32, payload: &[u8]) -> Step {
        self.state = State::Finished;
        self.claimant = None;
        self.start(context, method, payload).unwrap_or_else(Step::Rejected)
    }

    /// Handles the payload of `AUTH_REQUEST_MORE`.
    pub fn more(&mut self, context: &mut Context<'_>, payload: &[u8]) -> Step {
        let step = match std::mem::replace(&mut self.state, State::Finished) {
            State::Client { login, challenge } => self.check_proof(context, login, challenge, payload),
            State::Monitor { challenge } => finish_monitor(context, challenge, payload),
            State::Start | State::Proven(_) | State::Unauthenticated { .. } | State::Finished => {
                Err(Rejection::UnexpectedFrame)
            }
        };
        step.unwrap_or_else(Step::Rejected)
    }

    /// Continues after [`Step::NeedGlobalId`]. Without an ID, the client is rejected with a temporary error.
    pub fn global_id(&mut self, context: &mut Context<'_>, id: Option<GlobalId>) -> Step {
        let state = std::mem::replace(&mut self.state, State::Finished);
        let Some(id) = id.filter(|id| *id != GlobalId(0)) else {
            return Step::Rejected(Rejection::NoGlobalId);
        };
        let step = match state {
            State::Proven(proven) => finish_client(context, proven, id),
            State::Unauthenticated { entity } => Ok(finish_unauthenticated(entity, id)),
            State::Start | State::Client { .. } | State::Monitor { .. } | State::Finished => {
                Err(Rejection::UnexpectedFrame)
            }
        };
        step.unwrap_or_else(Step::Rejected)
    }

    fn start(&mut self, context: &mut Context<'_>, method: u32, payload: &[u8]) -> Result<Step, Rejection> {
        let mode = payload.first().copied();
        let kind = match <(u8, EntityType)>::decode(&mut Reader::new(payload)) {
            Ok((AUTH_MODE_MON, kind)) => kind,
            // Only monitors send an authorizer, and anything else is rejected below.
            Ok(_) | Err(_) => EntityType::Mon,
        };
        if !context.methods.of(kind).allows(method) {
            return Err(Rejection::Method(method));
        }
        match (method, mode) {
            (METHOD_CEPHX, Some(AUTH_MODE_AUTHORIZER)) => self.start_monitor(context, payload),
            (METHOD_CEPHX, Some(AUTH_MODE_MON)) => {
                let login = Login::decode(context.view, payload)?;
                self.claimant = Some(login.entity.clone());
                let challenge = context.rng.next_u64().max(1);
                self.state = State::Client { login, challenge };
                Ok(Step::More(ServerChallenge { challenge }.to_bytes()))
            }
            (METHOD_NONE, Some(AUTH_MODE_MON)) => {
                let Login { entity, claimed } = Login::decode(context.view, payload)?;
                match claimed {
                    Some(id) => Ok(finish_unauthenticated(entity, id)),
                    None => {
                        self.state = State::Unauthenticated { entity };
                        Ok(Step::NeedGlobalId)
                    }
                }
            }
            (METHOD_NONE, Some(AUTH_MODE_AUTHORIZER)) => {
                let (_mode, entity) = <(u8, EntityName)>::decode(&mut Reader::new(payload))?;
                self.claimant = Some(entity.clone());
                match entity.kind {
                    EntityType::Mon => Ok(finish_unauthenticated_monitor()),
                    _ => Err(Rejection::UnknownEntity),
                }
            }
            (METHOD_CEPHX, _) => Err(Rejection::UnknownMode),
            _ => Err(Rejection::Method(method)),
        }
    }

    fn start_monitor(&mut self, context: &mut Context<'_>, payload: &[u8]) -> Result<Step, Rejection> {
        self.claimant = Some(EntityName::mon());
        if context.view.mon.key.is_empty() && !context.view.ready && !context.methods.cluster.none {
            return Err(Rejection::NotReady);
        }
        let received = decrypt_monitor_authorizer(context.view, payload)?;
        let challenge = context.rng.next_u64();
        let payload = received.challenge(challenge, context.rng)?;
        self.state = State::Monitor { challenge };
        Ok(Step::More(payload))
    }

    fn check_proof(
        &mut self,
        context: &mut Context<'_>,
        login: Login,
        challenge: u64,
        payload: &[u8],
    ) -> Result<Step, Rejection> {
        let mut input = Reader::new(payload);
        match u16::decode(&mut input)? {
            GET_AUTH_SESSION_KEY => {}
            other => return Err(Rejection::UnknownRequest(other)),
        }
        let request = Authenticate::decode(&mut input)?;
        let auth = context.view.entity(&login.entity).ok_or(Rejection::UnknownEntity)?;
        let challenges = Challenges { server: challenge, client: request.challenge };
        let (key, used_pending_key) = proven_key(auth, challenges, request.proof)?;
        if !context.view.allowed_ciphers.contains(&key.kind()) {
            return Err(Rejection::Cipher(key.kind()));
        }
        let mut proven = Proven {
            entity: login.entity,
            key: key.clone(),
            used_pending_key,
            challenge,
            other_keys: request.other_keys,
            is_msgr1: self.is_msgr1,
            origin: if request.is_legacy { IdOrigin::NewToLegacy } else { IdOrigin::New },
            old_session_key: None,
        };
        match login.claimed {
            None if request.old_ticket.encrypted.is_empty() => {
                self.state = State::Proven(proven);
                Ok(Step::NeedGlobalId)
            }
            None => Err(Rejection::SuperfluousTicket),
            Some(id) => {
                proven.origin = match reclaim(context.view, &proven.entity, id, &request) {
                    Ok(session_key) => {
                        proven.old_session_key = Some(session_key);
                        IdOrigin::Reclaimed
                    }
                    Err(_) if request.is_legacy && context.view.allow_insecure_reclaim => {
                        IdOrigin::ReclaimedInsecurely
                    }
                    Err(refusal) => return Err(refusal),
                };
                finish_client(context, proven, id)
            }
        }
    }
}

impl Login {
    fn decode(view: &AuthView, payload: &[u8]) -> Result<Self, Rejection> {
        if !view.ready {
            return Err(Rejection::NotReady);
        }
        let mut input = Reader::new(payload);
        let (_mode, entity) = <(u8, EntityName)>::decode(&mut input)?;
        let id = GlobalId::decode(&mut input)?;
        Ok(Self { entity, claimed: (id != GlobalId(0)).then_some(id) })
    }
}

/// Returns the key that the proof was computed with, and whether it is the pending key. Both keys are always tried,
/// to avoid a timing leak.
fn proven_key(
    auth: &EntityAuth,
    challenges: Challenges,
    proof: u64,
) -> Result<(&CryptoKey, bool), Rejection> {
    let present = proof::verify(&auth.key, challenges, proof)?;
    let pending = match auth.pending() {
        Some(key) => proof::verify(key, challenges, proof)?.then_some(key),
        None => None,
    };
    match pending {
        _ if present => Ok((&auth.key, false)),
        Some(key) => Ok((key, true)),
        None => Err(Rejection::WrongKey),
    }
}

/// Verifies that the old ticket belongs to the claimed global ID, and returns its session key. An expired ticket is
/// accepted: it is as old as the ID, and the secret that decrypts it is dropped soon after.
pub(crate) fn reclaim(
    view: &AuthView,
    entity: &EntityName,
    id: GlobalId,
    request: &Authenticate,
) -> Result<CryptoKey, Rejection> {
    let blob = &request.old_ticket;
    if blob.encrypted.is_empty() {
        return Err(Rejection::TicketMissing);
    }
    let secret = view.rotating.get(&EntityType::Auth).and_then(|secrets| secrets.find(blob.secret_id));
    let info = secret.and_then(|secret| blob.decrypt(&secret.key).ok()).ok_or(Rejection::TicketBad)?;
    if info.ticket.global_id != id || info.ticket.name != *entity {
        return Err(Rejection::TicketBad);
    }
    Ok(info.session_key)
}

fn finish_client(context: &mut Context<'_>, proven: Proven, id: GlobalId) -> Result<Step, Rejection> {
    let Context { view, wall, rng, secure, .. } = context;
    let caps = view.entity(&proven.entity).and_then(|auth| auth.caps_for(EntityType::Mon));
    // A peer with the `mon.` key can do everything anyway, so its keyring need not list caps.
    let own = (proven.entity == EntityName::mon()).then(|| "allow *".to_owned());
    let caps = caps.filter(|caps| !caps.is_empty()).or(own).ok_or(Rejection::NoCaps)?;
    caps.parse::<MonCap>().map_err(|_| Rejection::BadCaps)?;
    let connection_secret = connection_secret(*secure, *rng);

    let Proven { entity, key, used_pending_key, challenge, other_keys, is_msgr1, origin, old_session_key } =
        proven;
    let used_pending_key = used_pending_key.then(|| key.clone());
    let mut payload = Vec::new();
    let owner = Owner { entity: &entity, global_id: id, wall: *wall };
    let session_key = encode_auth_ticket(&mut payload, view, owner, &key, old_session_key.as_ref(), *rng)?;
    // Clients before Nautilus request no other keys and do not expect the remaining fields.
    if other_keys != 0 {
        let mut encrypted = Vec::new();
        if !is_msgr1 {
            let secret = connection_secret.as_slice();
            encrypt_prefixed(&mut encrypted, &session_key, Usage::ConnectionSecret, secret, *rng)?;
        }
        encrypted.as_slice().encode(&mut payload);
        let mut extra = Vec::new();
        encode_service_tickets(&mut extra, view, owner, other_keys, &session_key, *rng)?;
        extra.as_slice().encode(&mut payload);
    }
    Ok(Step::Done(Box::new(Authenticated {
        entity,
        global_id: id,
        caps,
        session_key: Some(session_key),
        connection_secret,
        payload: payload.into(),
        is_monitor: false,
        origin,
        used_pending_key,
        challenge,
    })))
}

/// Without authentication everything is allowed (`AuthNoneServiceHandler`).
fn finish_unauthenticated(entity: EntityName, global_id: GlobalId) -> Step {
    Step::Done(Box::new(Authenticated {
        global_id,
        caps: "allow *".into(),
        ..unauthenticated(entity, false)
    }))
}

fn finish_unauthenticated_monitor() -> Step {
    Step::Done(Box::new(unauthenticated(EntityName::mon(), true)))
}

fn unauthenticated(entity: EntityName, is_monitor: bool) -> Authenticated {
    Authenticated {
        entity,
        global_id: GlobalId(0),
        caps: String::new(),
        session_key: None,
        connection_secret: Zeroizing::default(),
        payload: Bytes::new(),
        is_monitor,
        origin: IdOrigin::None,
        used_pending_key: None,
        challenge: 0,
    }
}

fn decrypt_monitor_authorizer(view: &AuthView, payload: &[u8]) -> Result<ReceivedAuthorizer, Rejection> {
    let mon_key = |id| (id == SECRET_ID_MON).then_some(&view.mon.key);
    let received = decrypt_authorizer(&mut Reader::new(payload), EntityType::Mon, mon_key)?;
    if received.info.ticket.name != EntityName::mon() {
        return Err(Rejection::UnknownEntity);
    }
    Ok(received)
}

/// Completes a monitor's handshake. The ticket's times are ignored: the peer has proven that it has the `mon.` key
/// now, and clock skew must not partition the monitors.
fn finish_monitor(context: &mut Context<'_>, challenge: u64, payload: &[u8]) -> Result<Step, Rejection> {
    let received = decrypt_monitor_authorizer(context.view, payload)?;
    if received.challenge_plus_one != Some(challenge.wrapping_add(1)) {
        return Err(Rejection::WrongKey);
    }
    let connection_secret = connection_secret(context.secure, context.rng);
    let payload = received.reply(&connection_secret, context.rng)?;
    Ok(Step::Done(Box::new(Authenticated {
        entity: EntityName::mon(),
        global_id: GlobalId(0),
        caps: String::new(),
        session_key: Some(received.info.session_key),
        connection_secret,
        payload,
        is_monitor: true,
        origin: IdOrigin::None,
        used_pending_key: None,
        challenge: 0,
    })))
}

fn connection_secret(secure: bool, rng: &mut dyn CryptoRng) -> Zeroizing<Vec<u8>> {
    let mut secret = Zeroizing::new(vec![0; if secure { CONNECTION_SECRET_BYTES } else { 0 }]);
    rng.fill_bytes(&mut secret);
    secret
}

impl std::fmt::Debug for Authenticated {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authenticated")
            .field("entity", &self.entity)
            .field("global_id", &self.global_id)
            .field("origin", &self.origin)
            .finish_non_exhaustive()
    }
}
