//! Sends OSDs the requests that show whether PGs have a read lease.

use std::sync::Arc;
use std::time::Duration;

use mon_core::event::Event;
use mon_core::host_probe::{FirstReply, LeaseProbe, LeaseReplies};
use mon_types::message::osd_op;
use mon_wire::Limits;
use tokio::net::TcpStream;
use tracing::debug;

use super::Shared;
use super::dial::authenticate_to_osd;
use super::mgr::Failure;
use super::osd::OsdSession;

const TIMEOUT: Duration = Duration::from_millis(700);
const PAIR_INTERVAL: Duration = Duration::from_millis(100);
/// An OSD rejects a ticket without caps, so this allows reading objects that do not exist.
const CAPS: &str = "allow r object_prefix moncluster_probe";

pub(super) async fn run(shared: Arc<Shared>, probes: Vec<LeaseProbe>) {
    let replies = futures::future::join_all(probes.iter().map(|probe| ask_in_time(&shared, probe))).await;
    let _stopping = shared.events.internal(Event::LeasesProbed(replies));
}

async fn ask_in_time(shared: &Shared, probe: &LeaseProbe) -> LeaseReplies {
    let replies =
        tokio::time::timeout(TIMEOUT, ask(shared, probe)).await.unwrap_or_else(|late| Err(late.into()));
    debug!("the read lease of PG {} at osd.{}: {replies:?}", probe.member.pg, probe.member.osd);
    replies.unwrap_or_default()
}

async fn ask(shared: &Shared, probe: &LeaseProbe) -> Result<LeaseReplies, Failure> {
    let handshakes = probe.others.iter().map(|other| async move {
        authenticate_to_osd(shared, TcpStream::connect(other).await?, CAPS, Limits::client().into()).await
    });
    futures::future::try_join_all(handshakes).await?;
    let stream = TcpStream::connect(probe.addrs.msgr2_socket().ok_or("it has no msgr2 address")?).await?;
    let (mut session, mut replies) =
        (OsdSession::open(shared, stream, &probe.addrs, CAPS).await?, Vec::new());
    for tid in (1..).step_by(2).take(probe.pairs.into()) {
        if !replies.is_empty() {
            tokio::time::sleep(PAIR_INTERVAL).await;
        }
        for request in osd_op::lease_requests(probe.member.pg, probe.member.shard, probe.epoch, tid) {
            session.send(request)?;
        }
        let first = session.receive(|raw| {
            let result = osd_op::result_of(&raw).filter(|_| raw.tid >= tid)?;
            Some(if raw.tid == tid { FirstReply::Leased(result) } else { FirstReply::Unleased })
        });
        replies.push(first.await?);
    }
    Ok(replies)
}
