//! `mon clients`: the sessions of all monitors.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use clap::{Args, ValueEnum};
use mon_daemon::exit::{Exit, Failed};
use mon_types::addr::AddrType;
use mon_types::features::Features;
use mon_types::monmap::MonInfo;
use mon_types::release::{Release, ReleaseNumber};
use serde::Serialize;
use serde_json::{Value, json};

use super::cluster::{Cluster, items};
use super::{Access, failure, show};
use crate::ctl::{Output, table};

#[derive(Debug, Args)]
pub(crate) struct ClientsArgs {
    #[command(flatten)]
    access: Access,
    /// List only the clients, managers and MDS daemons that lack features of this release
    #[arg(long, value_name = "RELEASE", value_parser = release)]
    older_than: Option<ReleaseNumber>,
    /// List only the sessions with this protocol
    #[arg(long, value_enum)]
    protocol: Option<Protocol>,
    /// List only the sessions with this IP address of a monitor
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// List only the sessions of entities with this type of key, such as aes
    #[arg(long, value_name = "TYPE", value_parser = ["none", "aes", "aes256k"])]
    key_type: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
enum Protocol {
    /// msgr1
    V1,
    /// msgr2
    V2,
}

#[derive(Debug, Serialize)]
struct Session {
    entity: String,
    global_id: u64,
    /// The client's IP address, as the monitor sees it.
    address: Option<IpAddr>,
    /// The host name that the client has reported.
    host: String,
    /// The newest release whose features the client has, as `ceph features` shows it.
    release: String,
    features: u64,
    protocol: Protocol,
    /// Unknown if the entity no longer exists.
    key_type: Option<String>,
    monitor: String,
    monitor_address: Option<SocketAddr>,
}

pub(crate) fn clients(args: &ClientsArgs) -> Result<Exit, Failed> {
    let cluster = Cluster::connect(&args.access)?;
    let quorum = cluster.query(json!({"prefix": "quorum_status"}))?["quorum_names"].take();
    let (mut sessions, mut notes, mut is_complete) = (Vec::new(), Vec::new(), true);
    let key_types = key_types(&cluster)?;
    for (_, monitor) in cluster.monmap.by_rank() {
        let Some(socket) =
            monitor.addrs.msgr2_socket().filter(|_| items(&quorum).any(|it| *it == *monitor.name))
        else {
            notes.push(format!("mon.{} is out of quorum, so it serves no client", monitor.name));
            continue;
        };
        match cluster.sessions(socket) {
            Ok(all) => sessions.extend(all.iter().filter_map(|it| parse(it, monitor, &key_types))),
            Err(why) => {
                notes.push(format!("the sessions of mon.{} are missing: {why}", monitor.name));
                is_complete = false;
            }
        }
    }
    sessions.retain(|session| args.selects(session, cluster.release));
    sessions.sort_by(|one, other| (&one.entity, one.global_id).cmp(&(&other.entity, other.global_id)));
    match args.access.output {
        Output::Json => show::json(&json!({"sessions": sessions, "notes": notes}))?,
        Output::Table => show::text(&text(&sessions, &notes))?,
    }
    if is_complete { Ok(Exit::Success) } else { Err(failure("the list is incomplete")) }
}

impl ClientsArgs {
    fn selects(&self, session: &Session, by: Release) -> bool {
        let is_older = |release| {
            !session.entity.starts_with("osd.")
                && !super::impact::true_features(Features(session.features))
                    .contains(Features::of_client_release(release, by))
        };
        self.older_than.is_none_or(is_older)
            && self.protocol.is_none_or(|protocol| protocol == session.protocol)
            && self.address.is_none_or(|ip| session.monitor_address.is_some_and(|socket| socket.ip() == ip))
            && (self.key_type.is_none() || self.key_type == session.key_type)
    }
}

/// Returns the type of each entity's key. Before `auth dump-keys` existed, all were `aes`.
fn key_types(cluster: &Cluster) -> Result<Option<BTreeMap<String, String>>, Failed> {
    if cluster.monmap.ciphers.is_none() {
        return Ok(None);
    }
    let dump = cluster.query(json!({"prefix": "auth dump-keys"}))?;
    let of = |it: &Value| {
        let name = format!("{}.{}", it["entity"]["type_str"].as_str()?, it["entity"]["id"].as_str()?);
        Some((name, it["auth"]["key"]["type_str"].as_str()?.to_owned()))
    };
    Ok(Some(items(&dump["data"]["secrets"]).filter_map(of).collect()))
}

/// Parses an entry of `sessions`, unless it is another monitor's.
fn parse(
    session: &Value,
    monitor: &MonInfo,
    key_types: &Option<BTreeMap<String, String>>,
) -> Option<Session> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    if session["con_type"] == "mon" {
        return None;
    }
    let entity = text(&session["entity_name"]);
    // A daemon that has both kinds of address uses msgr2.
    let is_v1 = items(&session["addrs"]["addrvec"]).all(|addr| addr["type"] == "v1");
    let address =
        text(&session["socket_addr"]["addr"]).parse::<SocketAddr>().ok().map(|it| it.ip().to_canonical());
    let kind = if is_v1 { AddrType::Legacy } else { AddrType::Msgr2 };
    let sockets = monitor.addrs.0.iter().filter(|addr| addr.kind == kind).filter_map(|addr| addr.socket);
    Some(Session {
        global_id: session["global_id"].as_u64().unwrap_or_default(),
        address,
        host: text(&session["remote_host"]),
        release: text(&session["con_features_release"]),
        features: session["con_features"].as_u64().unwrap_or_default(),
        protocol: if is_v1 { Protocol::V1 } else { Protocol::V2 },
        key_type: key_types.as_ref().map_or_else(|| Some("aes".into()), |all| all.get(&entity).cloned()),
        monitor: monitor.name.clone(),
        monitor_address: sockets
            .min_by_key(|socket| address.is_some_and(|ip| ip.is_ipv4() != socket.is_ipv4())),
        entity,
    })
}

fn text(sessions: &[Session], notes: &[String]) -> String {
    fn or_dash(value: Option<impl ToString>) -> String {
        value.map_or_else(|| "-".into(), |it| it.to_string())
    }
    let mut table = table(["ENTITY", "ADDRESS", "HOST", "RELEASE", "PROTOCOL", "KEY", "MONITOR", "AT"]);
    for it in sessions {
        table.add_row([
            it.entity.escape_debug().to_string(),
            or_dash(it.address),
            or_dash(Some(it.host.escape_debug()).filter(|_| !it.host.is_empty())),
            it.release.clone(),
            if it.protocol == Protocol::V1 { "v1" } else { "v2" }.into(),
            or_dash(it.key_type.as_ref()),
            it.monitor.clone(),
            or_dash(it.monitor_address),
        ]);
    }
    let notes: String = notes.iter().map(|note| format!("note: {note}\n")).collect();
    format!("{table}\n{} session(s); those of this command count too\n{notes}", sessions.len())
}

fn release(name: &str) -> Result<ReleaseNumber, String> {
    let mut all = (1..=Release::Tentacle as u8).map(ReleaseNumber);
    all.find(|release| release.name() == name)
        .ok_or_else(|| "expected a name such as luminous or reef".into())
}
