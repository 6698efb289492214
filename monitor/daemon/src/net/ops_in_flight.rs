//! Runs `dump_ops_in_flight` at an OSD, for `mon doctor`.

use std::time::Duration;

use mon_core::stall::Sample;
use mon_types::addr::AddrVec;
use mon_types::message::{Envelope, MCommand, Message};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::Shared;
use super::handshake::HandshakeError;
use super::mgr::Failure;
use super::osd::OsdSession;

const TIMEOUT: Duration = Duration::from_millis(1500);
/// An OSD runs commands only for a session with all caps.
const CAPS: &str = "allow *";
const COMMAND: &str = r#"{"prefix": "dump_ops_in_flight", "format": "json"}"#;

pub(super) async fn sample(shared: &Shared, addrs: &AddrVec) -> Sample {
    let Some(to) = addrs.msgr2_socket() else { return Sample::Unavailable("it has no msgr2 address".into()) };
    let deadline = Instant::now() + TIMEOUT;
    let Ok(Ok(stream)) = timeout_at(deadline, TcpStream::connect(to)).await else { return Sample::NoAnswer };
    match timeout_at(deadline, OsdSession::open(shared, stream, addrs, CAPS)).await {
        Ok(Ok(session)) => {
            timeout_at(deadline, ask(session)).await.ok().and_then(Result::ok).unwrap_or(Sample::NoAnswer)
        }
        Ok(Err(HandshakeError::Socket(_))) => Sample::NoAnswer,
        Ok(Err(error)) => Sample::Unavailable(error.to_string()),
        Err(_) => Sample::NoHandshake,
    }
}

async fn ask(mut session: OsdSession<'_>) -> Result<Sample, Failure> {
    session.send(
        Message::from(MCommand { cmd: vec![COMMAND.into()], ..MCommand::default() }).with_tid(1).to_raw(),
    )?;
    let reply = session.receive(|raw| match Envelope::decode(&raw).ok()?.message {
        Message::CommandReply(reply) => Some(reply),
        _ => None,
    });
    Ok(Sample::parse(&reply.await?.output))
}
