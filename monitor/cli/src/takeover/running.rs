//! The check of a running cluster. Its maps go into a store in memory, for the same checks as in a rehearsal.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, ClientError, Target};
use mon_daemon::config::Settings;
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::rehearsal::parse_output;
use mon_daemon::startup::{keyring_file, release, replaced};
use mon_options::{MonName, Options, opt};
use mon_store::{KvStore, MemoryStore};
use mon_types::encode::Encode;
use mon_types::id::{Fsid, Version};
use mon_types::keyring::Keyring;
use mon_types::kv::Transaction;
use mon_types::message::{MMonGetOSDMap, Message};
use mon_types::monmap::MonMap;
use serde_json::{Value, json};

use super::compare::{Offer, QUERIES};
use super::problems::{Facts, Sessions, SetOption};
use super::{ClusterArgs, Report, host, maps, rehearse};

/// Timeout for connecting and reading. Monitors without a quorum do not reply.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for a map that is subscribed to. A monitor does not reply to a user without the caps for it.
const MAP_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of incremental OSD maps to read. A healthy cluster keeps 500.
const INCREMENTALS_MAX: u32 = 200;

/// With `needs_all`, a monitor that is out of quorum is a problem.
pub(super) fn run(args: &ClusterArgs, needs_all: bool, report: &mut Report) -> Result<(), Failed> {
    let conf = args.conf.as_deref().unwrap_or_else(|| Path::new("/etc/ceph/ceph.conf"));
    let target = Target::from_conf(conf, args.name.clone(), args.keyring.as_deref());
    let target = target.map_err(|error| Failed::new(Exit::Configuration, error))?;
    let runtime = tokio::runtime::Runtime::new().map_err(|error| Failed::new(Exit::Failure, error))?;
    let read = runtime.block_on(async {
        let timed_out =
            |_| format!("no reply within {} s: do the monitors have a quorum?", TIMEOUT.as_secs());
        tokio::time::timeout(TIMEOUT, read_cluster(target)).await.map_err(timed_out)?
    });
    let (mut facts, offer, maps) =
        read.map_err(|why| Failed::new(Exit::Failure, format!("cannot check the cluster: {why}")))?;
    let monmap = facts.monmap.clone();
    if !needs_all {
        facts.status["quorum_names"] = monmap.ranks.clone().into();
    }
    super::check_facts(&mut facts, Some(conf), args, report)?;
    offer.compare(&facts, &args.ignore_option, report);
    if let Some(image) = replaced::detect()?.filter(|it| it.release.number() != monmap.min_mon_release) {
        report.problem(format!(
            "this image has Ceph {}, but the cluster is at {}: a newer image would upgrade it irreversibly, and an older one would \
             not start. Build the image from the one that the cluster runs",
            image.number, monmap.min_mon_release
        ));
    }
    let mut has_monitor = false;
    for name in &monmap.ranks {
        has_monitor |= check_local_monitor(name, conf, &monmap, report).unwrap_or_else(|why| {
            report.problem(format!("mon.{name} would not start: {why}"));
            true
        });
    }
    if !has_monitor {
        report.skip("a monitor's unit, files and addresses", "this user sees no store on this host");
    }

    let store = MemoryStore::new();
    store.apply(&[mon_core::mkfs::mkfs(&monmap, &Keyring::default()), maps], false)?;
    maps::check(&store, u64::MAX, report);
    let options = Options::new(MonName {
        id: monmap.ranks.first().cloned().unwrap_or_default(),
        cluster: "ceph".into(),
    });
    // An unsupported release is a problem already.
    if let Ok(settings) =
        release::resolve(&Settings::from_options(&options, true)?, release::of_monmap(&monmap))
    {
        rehearse::commit_changes(&settings, &store, |_| Ok(()), report);
    }
    Ok(())
}

/// Checks a member if its store is on this host, and returns whether it is.
fn check_local_monitor(
    name: &str,
    conf: &Path,
    monmap: &MonMap,
    report: &mut Report,
) -> Result<bool, Failed> {
    let has_store =
        |options: &Options| options.path(opt::MON_DATA).is_some_and(|data| mon_rocksdb::store_exists(&data));
    let is_of_cluster = |options: &Options| {
        let fsid = options.text(opt::FSID).and_then(|fsid| fsid.parse().ok());
        fsid.is_none_or(|fsid: Fsid| [monmap.fsid, Fsid::default()].contains(&fsid))
    };
    let options =
        match host::unit_options(name, |options| has_store(options) && is_of_cluster(options), report) {
            Some(options) => options,
            None => host::plain_options(name, Some(conf))?,
        };
    if !has_store(&options) {
        return Ok(false);
    }
    let settings = Settings::from_options(&options, true)?;
    host::check(&settings, &settings.data, monmap, report);
    let is_readable = std::fs::File::open(settings.data.join("keyring")).is_ok();
    if is_readable && settings.auth.needs_keyring() {
        keyring_file::mon_key(&settings.keyring, &settings.data)?;
    }
    Ok(true)
}

async fn read_cluster(target: Target) -> Result<(Facts, Offer, Transaction), String> {
    let client = Client::open(target).await.map_err(|error| match error {
        ClientError::Unreachable { .. } => format!(
            "{error}. Monitors without msgr2 need `ceph mon enable-msgr2` first, or `ceph mon set-addrs` if their port is not 6789"
        ),
        _ => error.to_string(),
    })?;
    let query = async |prefix: &str| -> Result<Value, String> {
        let output = run_command(&client, json!({"prefix": prefix, "format": "json"})).await?;
        parse_output(&output).map_err(|error| format!("`ceph {prefix}`: {error}"))
    };
    let osdmap = query("osd dump").await?;
    let facts = Facts {
        status: query("status").await?,
        versions: query("mon versions").await?,
        sessions: Sessions::of_features(&query("features").await?)?,
        require_osd_release: osdmap["require_osd_release"].as_str().unwrap_or_default().into(),
        options: SetOption::of_database(&query("config dump").await?)?,
        monmap: client.monmap().await.map_err(|error| error.to_string())?,
    };
    let mut replies = QUERIES.map(|_| Value::Null);
    for (query, reply) in QUERIES.iter().zip(&mut replies) {
        let output = client
            .command((*query).to_owned(), Bytes::new())
            .await
            .map_err(|error| error.to_string())?
            .output;
        *reply = parse_output(&output).unwrap_or_default();
    }
    let mut maps = Transaction::new();
    put_only(
        &mut maps,
        "monmap",
        run_command(&client, json!({"prefix": "mon getmap"})).await?,
        facts.monmap.epoch.0,
    );
    let last = osdmap["epoch"].as_u64().and_then(|epoch| u32::try_from(epoch).ok()).unwrap_or(1);
    read_maps(&client, last, &mut maps).await?;
    Ok((facts, Offer::new(replies), maps))
}

/// Reads the current FSMap and MgrMap, and the recent OSD maps up to epoch `last`.
async fn read_maps(client: &Client, last: u32, maps: &mut Transaction) -> Result<(), String> {
    let mut messages = client.subscribe(&[("fsmap", Version(0)), ("mgrmap", Version(0))]);
    let request = |inc_first| client.send(MMonGetOSDMap { inc_first, inc_last: last, ..Default::default() });
    request(last.saturating_sub(INCREMENTALS_MAX).max(1));
    let (mut missing, mut first) = (vec!["the FSMap", "the MgrMap", "the incremental OSD maps"], last);
    while !missing.is_empty() {
        let Ok(Some(message)) = tokio::time::timeout(MAP_TIMEOUT, messages.recv()).await else {
            println!(
                "not checked: {}, which this user did not get; mon 'allow r' is enough",
                missing.join(", ")
            );
            break;
        };
        let received = match message {
            Message::FsMap(message) => {
                put_only(maps, "mdsmap", message.fsmap.to_bytes(), message.epoch);
                "the FSMap"
            }
            Message::MgrMap(message) => {
                let bytes = message.map.to_bytes();
                // The epoch follows the six bytes of the envelope, also in a map that does not decode.
                let epoch =
                    bytes.get(6..10).and_then(|epoch| epoch.try_into().ok()).map_or(1, u32::from_le_bytes);
                put_only(maps, "mgr", bytes, epoch);
                "the MgrMap"
            }
            Message::OsdMap(message) => {
                let newest = message.incremental_maps.keys().max().copied().unwrap_or(last);
                for (epoch, inc) in message.incremental_maps {
                    first = first.min(epoch);
                    maps.put("osdmap", epoch.to_string(), inc);
                }
                if newest < last {
                    request(newest + 1);
                    continue;
                }
                "the incremental OSD maps"
            }
            _ => continue,
        };
        missing.retain(|name| *name != received);
    }
    if missing.contains(&"the incremental OSD maps") {
        first = last;
    }
    for epoch in [first, last] {
        let full = run_command(client, json!({"prefix": "osd getmap", "epoch": epoch})).await?;
        maps.put("osdmap", format!("full_{epoch}"), full);
    }
    maps.put_u64("osdmap", "first_committed", first.into());
    maps.put_u64("osdmap", "last_committed", last.into());
    Ok(())
}

/// Stores a map as the only version of its service.
fn put_only(maps: &mut Transaction, prefix: &str, map: Bytes, epoch: u32) {
    maps.put(prefix, epoch.to_string(), map);
    maps.put_u64(prefix, "first_committed", epoch.into());
    maps.put_u64(prefix, "last_committed", epoch.into());
}

async fn run_command(client: &Client, command: Value) -> Result<Bytes, String> {
    let reply = client.command(command.to_string(), Bytes::new()).await.map_err(|error| error.to_string())?;
    let prefix = command["prefix"].as_str().unwrap_or_default();
    match reply.code {
        0 => Ok(reply.output),
        code => Err(format!("`ceph {prefix}` failed with error {}: {}", -code, reply.message)),
    }
}
