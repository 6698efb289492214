//! Fake clients without I/O. Each fetches one OSD map, which then grows old.

use std::sync::Arc;

use mon_client::{Client, Target};
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::Message;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::fake::osdmap_request;
use super::fleet::Fleet;
use super::{BenchError, bad_reply, run_limited};

/// The features of Linux 6.1, for which a monitor encodes each map again.
pub(super) const KERNEL: Features = Features(0x2f01_8fb8_7aa4_aafe);

/// A client, which stays connected until it is dropped.
pub(super) struct IdleClient(JoinHandle<()>);

/// Spreads clients over the monitors, and waits until each has a map.
pub(super) async fn connect(
    target: &Target,
    fleet: &Arc<Fleet>,
    features: Features,
    count: u16,
) -> Result<Vec<IdleClient>, BenchError> {
    let connect_one = |number: u16| {
        let first = usize::from(number).checked_rem(target.monitors.len());
        let (target, fleet) = (Target { first, ..target.clone() }, fleet.clone());
        async move {
            let (has_map, first_map) = oneshot::channel();
            let client = Client::open_with_features(target, features).await?;
            let idle = IdleClient(tokio::spawn(run(client, fleet, has_map)));
            first_map.await.map(|()| idle).map_err(|_| bad_reply("osdmap", &"the session has ended"))
        }
    };
    run_limited((0..count).map(connect_one)).await
}

/// Like librados, requests the epochs that a message has skipped (`Objecter::handle_osd_map`).
async fn run(client: Client, fleet: Arc<Fleet>, has_map: oneshot::Sender<()>) {
    let mut messages = client.subscribe(&[("mgrmap", Version(0)), ("config", Version(0))]);
    let (mut epoch, mut has_map) = (MapEpoch(0), Some(has_map));
    client.send(osdmap_request(epoch));
    while let Some(message) = messages.recv().await {
        let Message::OsdMap(update) = message else { continue };
        epoch = fleet.receive(&update, epoch);
        if update.incremental_maps.keys().any(|received| *received > epoch.0) {
            client.send(osdmap_request(epoch.next()));
        }
        // The benchmark may have failed meanwhile.
        let _ = has_map.take().map(|has_map| has_map.send(()));
    }
}

impl Drop for IdleClient {
    fn drop(&mut self) {
        self.0.abort();
    }
}
