//! Asks OSDs whether PGs have a read lease, as a RADOS client.

use std::sync::Arc;
use std::time::Duration;

use mon_core::event::Event;
use mon_core::host_probe::{LeaseProbe, LeaseState};
use mon_types::entity::EntityType;
use mon_types::message::osd_op;
use mon_wire::{Identity, Limits, Policy, Session, SessionEvent};
use tracing::debug;

use super::Shared;
use super::dial::dial_osd;
use super::mgr::{Failure, identity};
use super::socket::Socket;
use super::transport::Transport;

const TIMEOUT: Duration = Duration::from_millis(700);
/// The lease of a replica lapses for a moment before each renewal, so it is asked again after this long.
const REPLICA_GAP: Duration = Duration::from_millis(100);
const EAGAIN: i32 = -11;

pub(super) async fn run(shared: Arc<Shared>, probes: Vec<LeaseProbe>) {
    let answers = futures::future::join_all(probes.iter().map(|probe| ask_in_time(&shared, probe))).await;
    let _stopping =
        shared.events.internal(Event::LeasesProbed(answers.into_iter().max().unwrap_or_default()));
}

async fn ask_in_time(shared: &Shared, probe: &LeaseProbe) -> LeaseState {
    let answer =
        tokio::time::timeout(TIMEOUT, ask(shared, probe)).await.unwrap_or_else(|late| Err(late.into()));
    debug!("the read lease of PG {} at osd.{}: {answer:?}", probe.member.pg, probe.member.osd);
    answer.unwrap_or_default()
}

async fn ask(shared: &Shared, probe: &LeaseProbe) -> Result<LeaseState, Failure> {
    let (to, limits) =
        (probe.addrs.msgr2_socket().ok_or("it has no msgr2 address")?, Arc::new(Limits::client()));
    futures::future::try_join_all(probe.others.iter().map(|other| dial_osd(shared, *other, limits.clone())))
        .await?;
    let (connection, mut socket) = dial_osd(shared, to, limits.clone()).await?;
    let identity = Identity { kind: EntityType::Client, number: None, ..identity(shared) };
    let mut session =
        Session::new(Policy::Client, identity.into(), probe.addrs.clone(), limits, shared.global_seq.clone());
    session.attach_outgoing(connection, rand::random());
    for (tid, pause) in [(1, Duration::ZERO), (3, REPLICA_GAP)] {
        tokio::time::sleep(pause).await;
        for request in osd_op::lease_requests(probe.member.pg, probe.member.shard, probe.epoch, tid) {
            Transport::send(&mut session, shared.clock.mono(), request)?;
        }
        match first_reply(shared, &mut session, &mut socket, tid).await? {
            // The second request has overtaken the first.
            (answered, _) if answered != tid => break,
            (_, EAGAIN) => {}
            _ => return Ok(LeaseState::Renewed),
        }
    }
    Ok(LeaseState::Expired)
}

/// Returns the ID and the result of the next reply from `tid_min` on.
async fn first_reply(
    shared: &Shared,
    session: &mut impl Transport,
    socket: &mut Socket,
    tid_min: u64,
) -> Result<(u64, i32), Failure> {
    loop {
        let now = shared.clock.mono();
        while let Some(event) = session.poll_event(now) {
            match event {
                SessionEvent::Message(raw) => {
                    if let Some(result) = osd_op::result_of(&raw).filter(|_| raw.tid >= tid_min) {
                        return Ok((raw.tid, result));
                    }
                }
                SessionEvent::Opened(_) | SessionEvent::Alive => {}
                SessionEvent::Down(error) | SessionEvent::Closed(error) => return Err(error.into()),
            }
        }
        if socket.is_written()
            && let Some(bytes) = session.poll_transmit(now)
        {
            socket.write(bytes);
        }
        socket.read_or_write(|bytes| session.handle_bytes(shared.clock.mono(), bytes)).await?;
    }
}
