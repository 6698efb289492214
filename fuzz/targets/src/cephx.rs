//! Fuzz target for both sides of cephx. The keys are fixed, so that the fuzzer can find inputs that decrypt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mon_cephx::authorizer::Authorizer;
use mon_cephx::client::{ClientHandshake, rotating_secrets};
use mon_cephx::methods::{AuthMethods, RequiredMethods};
use mon_cephx::msgr1::Hello;
use mon_cephx::rotating::{SERVICES, rotate};
use mon_cephx::server::{AuthView, Context, ServerHandshake, Step, TicketTtl};
use mon_cephx::session::{Principal, handle_request};
use mon_types::auth::{EntityAuth, RotatingSecrets};
use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::encode::Decode;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::Features;
use mon_types::id::GlobalId;
use mon_types::time::UTime;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

const NOW: UTime = UTime { sec: 1_700_000_000, nsec: 0 };

/// The first byte selects the receiver and the key type. The second splits the rest into two payloads.
pub(crate) fn cephx(input: &[u8]) {
    let Some(([choice, cut], rest)) = input.split_first_chunk::<2>() else { return };
    let kind = if choice & 1 == 0 { CryptoKind::Aes } else { CryptoKind::Aes256k };
    let (first, second) = rest.split_at(rest.len().min(usize::from(*cut)));
    let mut rng = ChaCha8Rng::seed_from_u64(20);
    match choice >> 1 & 3 {
        0 => server(kind, choice & 8 != 0, first, second, &mut rng),
        1 => client(kind, first, second, &mut rng),
        2 => monitor(kind, first, second, &mut rng),
        _ => {
            let (entity, view) = (admin(), view(kind));
            let principal = Principal { entity: &entity, global_id: GlobalId(4100) };
            let _ = handle_request(&view, principal, rest, NOW, &mut rng);
        }
    }
}

fn server(kind: CryptoKind, secure: bool, first: &[u8], second: &[u8], rng: &mut ChaCha8Rng) {
    let view = view(kind);
    let methods =
        RequiredMethods { cluster: AuthMethods { cephx: true, none: !secure }, service: AuthMethods::CEPHX };
    let mut context = Context { view: &view, wall: NOW, secure, methods, rng };
    if let Ok(hello) = Hello::from_bytes(first)
        && let Ok(method) = hello.method(&view, methods, Features(u64::MAX))
    {
        let step = ServerHandshake::new().hello(&mut context, method, &hello);
        assert!(!matches!(step, Step::Done(_)), "a msgr1 client is authenticated without a challenge");
    }
    let mut handshake = ServerHandshake::new();
    if let Step::Done(_) = handshake.request(&mut context, 2, first) {
        panic!("a client is authenticated without a challenge");
    }
    let step = handshake.more(&mut context, second);
    if let Step::NeedGlobalId = step {
        let _ = handshake.global_id(&mut context, Some(GlobalId(4100)));
    }
}

fn client(kind: CryptoKind, first: &[u8], second: &[u8], rng: &mut ChaCha8Rng) {
    let client = ClientHandshake::new(admin(), key(kind, 1));
    let _ = client.respond_to_challenge(first, rng);
    let _ = client.finish(GlobalId(4100), second);
    let _ = rotating_secrets(second, &key(kind, 1));
}

fn monitor(kind: CryptoKind, first: &[u8], second: &[u8], rng: &mut ChaCha8Rng) {
    let ttl = TicketTtl::default().auth;
    let authorizer = Authorizer::for_monitor(&key(kind, 3), ttl, NOW, rng).expect("the key is valid");
    let _ = authorizer.respond_to_challenge(first, rng);
    let _ = authorizer.verify(second);
}

fn admin() -> EntityName {
    EntityName::new(EntityType::Client, "admin")
}

fn key(kind: CryptoKind, fill: u8) -> CryptoKey {
    CryptoKey::new(kind, NOW, vec![fill; kind.secret_len()]).expect("the secret has the right length")
}

fn view(kind: CryptoKind) -> AuthView {
    let entity = |fill| {
        let mut entity = EntityAuth { key: key(kind, fill), ..EntityAuth::default() };
        entity.set_caps("mon", "allow rw");
        entity
    };
    let (ttl, mut rng) = (TicketTtl::default(), ChaCha8Rng::seed_from_u64(21));
    let rotating = SERVICES.map(|name| {
        let mut secrets = RotatingSecrets::default();
        rotate(&mut secrets, kind, ttl.service, NOW, &mut rng);
        (name, secrets)
    });
    AuthView {
        ready: true,
        entities: [(admin(), entity(1))].into_iter().collect(),
        rotating: Arc::new(BTreeMap::from(rotating)),
        mon: entity(3),
        mon_fallback: None,
        allowed_ciphers: BTreeSet::from([CryptoKind::Aes, CryptoKind::Aes256k]),
        service_cipher: kind,
        allow_insecure_reclaim: false,
        ttl,
    }
}
