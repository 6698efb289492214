//! Publishes the state for handshakes, and renews tickets.

use std::collections::BTreeSet;
use std::sync::Arc;

use mon_cephx::rejection::Rejection;
use mon_cephx::session::{Principal, check_current_key, handle_request, renew_with_pending_key};
use mon_cephx::view::AuthView;
use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::id::{MapEpoch, Version};
use mon_types::message::{MAuth, MAuthReply};
use rand_chacha::ChaCha20Rng;

use super::mon_key;
use crate::effect::Effect;
use crate::now::Now;
use crate::service::request::Requester;
use crate::service::{Live, LocalContext, View};

#[derive(Debug, Default)]
pub(super) struct Published {
    key: Option<ViewKey>,
    view: Option<Arc<AuthView>>,
}

/// Identifies a published view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ViewKey {
    ready: bool,
    auth: Version,
    monmap: MapEpoch,
    allow_insecure_reclaim: bool,
    has_mon_fallback: bool,
}

/// Publishes the view if it has changed.
pub(super) fn publish(here: &mut LocalContext<'_>) {
    // Handshakes continue for a short time without a quorum, so that a failover closes no client session.
    let reachable = here.quorum.is_some() || here.quorum_age < here.settings.quorum_timeout;
    let auth = here.maps.auth.versions.last;
    let gist = ViewKey {
        ready: auth.0 > 0 && reachable,
        auth,
        monmap: here.monmap().epoch,
        allow_insecure_reclaim: here.settings.allow_insecure_reclaim,
        has_mon_fallback: mon_key::fallback(&here.view).is_some(),
    };
    if here.live.auth.published.key != Some(gist) {
        let view = Arc::new(view(&here.view, gist.ready));
        here.out.push(Effect::PublishAuth(view.clone()));
        here.live.auth.published = Published { key: Some(gist), view: Some(view) };
    }
}

/// Publishes the view even if its versions are the same.
pub(crate) fn force_publish(here: &mut LocalContext<'_>) {
    here.live.auth.published.key = None;
    publish(here);
}

fn view(from: &View<'_>, ready: bool) -> AuthView {
    let (keys, settings) = (&from.maps.auth.keys, from.settings);
    let (mut allowed, service): (BTreeSet<_>, _) = match &from.monmap().ciphers {
        Some(policy) => (policy.allowed.iter().map(|cipher| cipher.0).collect(), policy.service.0),
        None => (BTreeSet::from([CryptoKind::Aes, CryptoKind::Aes256k]), CryptoKind::Aes),
    };
    allowed.extend(&settings.emergency_allowed_ciphers);
    AuthView {
        ready,
        entities: keys.secrets.clone(),
        rotating: Arc::new(keys.rotating.clone()),
        mon: mon_key::current(from).clone(),
        mon_fallback: mon_key::fallback(from).cloned(),
        allowed_ciphers: allowed,
        service_cipher: service,
        allow_insecure_reclaim: settings.allow_insecure_reclaim,
        ttl: settings.ticket_ttl,
    }
}

/// Issues new tickets and rotating secrets for an open session. Also returns the entity's pending key, if the request
/// used it. Fails if the client must log in again: its key or ticket is no longer valid, or this monitor has no quorum.
/// After an error reply it would stay, without tickets.
pub(crate) fn renew(
    live: &Live,
    rng: &mut ChaCha20Rng,
    now: Now,
    requester: &Requester,
    auth: &MAuth,
) -> Result<(MAuthReply, Option<CryptoKey>), Rejection> {
    let Some(view) = &live.auth.published.view else { return Ok((MAuthReply::default(), None)) };
    let (global_id, request) = (requester.global_id, &auth.auth_payload);
    let principal = Principal { entity: &requester.entity, global_id };
    let (renewed, pending_key) =
        renew_with_pending_key(view, principal, requester.challenge, request, now.wall, rng).unzip();
    let with_current_key = || {
        check_current_key(view, principal, requester.challenge, request)?;
        handle_request(view, principal, request, now.wall, rng)
    };
    let (result, result_bl, result_msg) = match renewed.map_or_else(with_current_key, Ok) {
        Ok(payload) => (0, payload, String::new()),
        Err(
            why @ (Rejection::UnknownEntity
            | Rejection::WrongKey
            | Rejection::Cipher(_)
            | Rejection::TicketExpired
            | Rejection::NotReady),
        ) => return Err(why),
        Err(refusal) => (refusal.code(), bytes::Bytes::new(), refusal.to_string()),
    };
    Ok((MAuthReply { protocol: auth.protocol, result, global_id, result_bl, result_msg }, pending_key))
}
