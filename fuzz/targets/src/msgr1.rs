//! Fuzz target for the server side of a msgr1 session.

use std::sync::Arc;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::message::Envelope;
use mon_wire::msgr1::Session;
use mon_wire::{Identity, Limits, SessionEvent};

const NOW: Duration = Duration::from_secs(100);

/// The first byte selects the chunk size and whether a message authenticates the client. Every message is echoed.
pub(crate) fn msgr1(input: &[u8]) {
    let Some((first, rest)) = input.split_first() else { return };
    let identity = Identity {
        kind: EntityType::Mon,
        addrs: AddrVec::default(),
        number: Some(0),
        features_supported: u64::MAX,
        features_required: Features::REQUIRED_OF_MSGR1_CLIENTS.0,
    };
    let (public, remote) = (([10, 0, 0, 1], 6789).into(), ([10, 0, 0, 9], 40_000).into());
    let mut session = Session::new(Arc::new(identity), public, remote, Arc::new(Limits::client()), NOW);
    for piece in rest.chunks(usize::from(first >> 1) * 7 + 1) {
        session.handle_bytes(NOW, piece);
        while let Some(event) = session.poll_event() {
            if let SessionEvent::Message(raw) = event {
                let _ = Envelope::decode(&raw);
                session.send(raw).expect("the queue is emptied after each piece");
                if first & 1 == 1 {
                    session.set_authenticated(4100);
                }
            }
        }
        while session.poll_transmit().is_some() {}
        assert!(session.buffered_bytes() <= rest.len(), "more is buffered than was received");
    }
}
