//! Checks the premise of a restore or a shrink: that the cluster has no quorum.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use mon_client::{Client, ClientError, LinkError, Target};
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::monmap::MonMap;
use mon_wire::auth::{AuthMethod, Mode};

use crate::config::{AddressSettings, Settings, address};
use crate::exit::{Exit, Failed};

/// A monitor without a quorum answers no command, so it takes this long to rule one out.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Fails if a quorum answers at an address of the `old` monmap or of `mon_host`. The quorum that other monitors have
/// formed with the `new` monmap does not count. `advice` says what to do instead. Silence is how a lost quorum looks, so
/// the addresses that do not answer are only listed.
pub fn ensure_lost(
    settings: &Settings,
    key: &CryptoKey,
    (old, new): (&MonMap, &MonMap),
    advice: &str,
) -> Result<(), Failed> {
    let configured =
        AddressSettings::read(&settings.options, &address::resolve_within(TIMEOUT, address::resolve));
    let named = configured.named.iter().map(|(_, addrs)| addrs);
    let all = old.mons.values().map(|info| &info.addrs).chain(&configured.mon_host).chain(named);
    let sockets: BTreeSet<_> = all.filter(|it| !it.is_blank()).filter_map(|it| it.msgr2_socket()).collect();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failed::new(Exit::Failure, error))?;
    let asked =
        sockets.iter().map(async |socket| tokio::time::timeout(TIMEOUT, ask(*socket, key, old)).await);
    let mut silent = Vec::new();
    for (socket, answer) in sockets.iter().zip(runtime.block_on(futures::future::join_all(asked))) {
        match answer {
            Ok(Ok(live)) if !is_recovered(&live, old, new) => {
                let names = live.ranks.join(", ");
                let message = format!(
                    "the cluster still has a quorum, which answers at {socket} (monitors {names}): nothing was \
                     changed; {advice}"
                );
                return Err(Failed::new(Exit::Failure, message));
            }
            Ok(Err(ClientError::Refused(LinkError::Refused { .. } | LinkError::Cephx { .. }))) => eprintln!(
                "mon: warning: a monitor runs at {socket}, and rejects the key of mon., so its quorum was not checked: \
                 stop it if it belongs to this cluster"
            ),
            Ok(Ok(_)) => {}
            Ok(Err(_)) | Err(_) => silent.push(socket.to_string()),
        }
    }
    if !silent.is_empty() {
        println!(
            "no quorum answers at {}: continuing, which is wrong if one is only unreachable",
            silent.join(", ")
        );
    }
    Ok(())
}

/// Returns the monmap of a monitor that is in a quorum.
async fn ask(socket: SocketAddr, key: &CryptoKey, old: &MonMap) -> Result<MonMap, ClientError> {
    let target = Target::new(vec![socket], EntityName::mon(), key.clone());
    let target =
        Target { fsid: Some(old.fsid), connect_timeout: TIMEOUT, open_timeout: Duration::ZERO, ..target };
    let client = match Client::open(target.clone()).await {
        Err(ClientError::Refused(LinkError::Refused { allowed, .. }))
            if allowed.contains(&AuthMethod::NONE) =>
        {
            Client::open(Target { key: CryptoKey::default(), modes: vec![Mode::Crc], ..target }).await?
        }
        opened => opened?,
    };
    match client.command(r#"{"prefix": "mon dump"}"#, Default::default()).await?.code {
        0 => client.monmap().await,
        _ => Err(ClientError::Closed),
    }
}

/// Whether a quorum is the result of the same recovery on other monitors. This monitor will copy its store.
fn is_recovered(live: &MonMap, old: &MonMap, new: &MonMap) -> bool {
    let sockets =
        |map: &MonMap| map.mons.values().map(|info| info.addrs.msgr2_socket()).collect::<BTreeSet<_>>();
    mon_core::is_fenced(live.epoch) && live.epoch > old.epoch && sockets(live) == sockets(new)
}
