//! The `ceph` CLI against moncluster and against ceph-mon: each step must have the same exit code.

use std::fs;

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::Value;

use crate::case::{both_trios, run_on_both, trio};
use crate::cluster::{Cluster, CommandReply, Kind};
use crate::daemons::DAEMON_TIMEOUT;
use crate::outcome::{KILLED, RunOutcome};
use crate::runner::{World, note};

/// The command lines. `~` is a space inside a word, and `-i` is followed by the input's content.
const STEPS: &[&str] = &[
    "quorum_status",
    "status",
    "health",
    "health detail",
    "fsid",
    "versions",
    "mon dump",
    "mon dump 1",
    "mon dump 999",
    "mon stat",
    "mon getmap",
    "mon getmap 999",
    "mon metadata",
    "mon metadata a",
    "mon metadata nobody",
    "mon versions",
    "mon count-metadata ceph_version",
    "mon feature ls",
    "mon feature set nonsense",
    "mon ok-to-stop a",
    "mon ok-to-stop a b",
    "mon ok-to-stop nobody",
    "mon ok-to-rm a",
    "mon ok-to-rm nobody",
    "mon ok-to-add-offline",
    "mon add a 127.0.0.1:1",
    "mon rm nobody",
    "mon set-addrs nobody v2:127.0.0.1:1",
    "mon set-rank nobody 1",
    "mon set election_strategy nonsense",
    "config-key set tried/a 1",
    "config-key set tried/b -i from~input",
    "config-key put tried/c 3",
    "config-key get tried/a",
    "config-key get tried/none",
    "config-key exists tried/a",
    "config-key exists tried/none",
    "config-key ls",
    "config-key list",
    "config-key dump",
    "config-key dump tried",
    "config-key rm tried/a",
    "config-key rm tried/none",
    "config-key del tried/c",
    "config-key get",
    "auth ls",
    "auth add client.tried mon allow~r",
    "auth add client.tried mon allow~rw",
    "auth get client.tried",
    "auth get client.none",
    "auth get-key client.tried",
    "auth get-key client.none",
    "auth print-key client.tried",
    "auth caps client.tried mon allow~rw osd allow~*",
    "auth caps client.none mon allow~r",
    "auth caps client.tried mon nonsense",
    "auth caps client.tried",
    "auth get-or-create client.made mon allow~r",
    "auth get-or-create client.made mon allow~r",
    "auth get-or-create client.made mon allow~rw",
    "auth get-or-create client.bad mon nonsense",
    "auth get-or-create nonsense mon allow~r",
    "auth get-or-create-key client.keyed",
    "auth export client.made",
    "auth export client.none",
    "auth export",
    "auth rm client.made",
    "auth rm client.none",
    "auth import -i [client.made]\n\tkey~=~AQDj6wNrw4UMBhAAkFQDZL8kDQ0pYJDm8FvPFw==\n\tcaps~mon~=~\"allow~r\"\n",
    "auth import -i nonsense",
    "auth import",
    "log something happened",
    "log last",
    "log last 2",
    "log last 2 info cluster",
    "log last 0",
    "nonsense",
    "mon nonsense",
    "quorum_status",
    // From here on the steps themselves cause elections, at least with ceph-mon.
    "mon set-weight a 5",
    "mon set-weight nobody 5",
    "mon add disallowed_leader a",
    "mon set election_strategy disallow",
    "mon add disallowed_leader c",
    "mon rm disallowed_leader c",
    "mon set election_strategy classic",
];

/// Maximum number of attempts while elections disturb the steps.
const TRIES: usize = 4;

/// Runs the steps against both trios, through the `ceph` CLI's parser and library.
///
/// On a busy machine a monitor of either trio may drop out briefly, and then `mon ok-to-stop` correctly gives a
/// different result. So a difference counts only if both quorums were complete throughout.
pub(crate) fn exit_codes(world: &World) -> Result<()> {
    let lines: Vec<Value> = STEPS
        .iter()
        .map(|step| step.split(' ').map(|word| word.replace('~', " ")).collect::<Vec<_>>().into())
        .collect();
    for _ in 0..TRIES {
        let (moncluster, ceph_mon) = both_trios(world)?;
        let (moncluster, ceph_mon) = run_on_both(&moncluster, &ceph_mon, &lines)?;
        let found = differences(&moncluster, &ceph_mon);
        if found.is_empty() {
            return Ok(());
        }
        let text = format!("{} steps differ from ceph-mon:\n{}", found.len(), found.join("\n"));
        ensure!(!(quorum_was_stable(&moncluster)? && quorum_was_stable(&ceph_mon)?), "{text}");
        note(format!("retrying, because a quorum was incomplete: {text}"));
    }
    bail!("no quorum stayed complete in {TRIES} tries")
}

fn differences(moncluster: &[CommandReply], ceph_mon: &[CommandReply]) -> Vec<String> {
    let mut found = Vec::new();
    for (step, (moncluster, ceph_mon)) in STEPS.iter().zip(moncluster.iter().zip(ceph_mon)) {
        let (message, ceph_message) = (&moncluster.1, &ceph_mon.1);
        if moncluster.0 != ceph_mon.0 {
            found.push(format!(
                "{step}: moncluster {} ({message}), ceph-mon {} ({ceph_message})",
                moncluster.0, ceph_mon.0
            ));
        } else if std::env::var_os("INTEROP_SHOW").is_some() {
            println!(
                "{step}: {}\n  moncluster: {message}\n{}\n  ceph-mon: {ceph_message}\n{}",
                moncluster.0, moncluster.2, ceph_mon.2
            );
        }
    }
    found
}

/// Returns whether all three monitors were in quorum, with no election, from the first `quorum_status` to the last.
fn quorum_was_stable(answers: &[CommandReply]) -> Result<bool> {
    let mut seen = Vec::new();
    for (_, answer) in STEPS.iter().zip(answers).filter(|(step, _)| **step == "quorum_status") {
        let Ok(status) = serde_json::from_str::<Value>(&answer.2) else { return Ok(false) };
        seen.push((status["election_epoch"].clone(), status["quorum"].as_array().map_or(0, Vec::len)));
    }
    ensure!(seen.len() == 2, "the steps ask for the quorum {} times", seen.len());
    Ok(seen[0] == seen[1] && seen[0].1 == 3)
}

/// Checks the output of the `ceph` command itself.
pub(crate) fn the_command(world: &World) -> Result<()> {
    let cluster = trio(world)?;
    let folder = cluster.chroot_path("").display().to_string();
    fs::write(cluster.path("input"), "from a file")?;
    cluster.ceph(&["-s"])?.prints("mon: 3 daemons, quorum a,b,c")?.prints(&cluster.fsid)?.ok()?;
    cluster.ceph(&["status", "-f", "json-pretty"])?.json()?;
    cluster.ceph(&["health", "detail"])?.prints("HEALTH_")?.ok()?;
    cluster.ceph(&["fsid"])?.prints(&cluster.fsid)?.ok()?;
    cluster.ceph(&["version"])?.prints("ceph version")?.ok()?;
    cluster.ceph(&["config-key", "set", "typed", "-i", &format!("{folder}/input")])?.ok()?;
    cluster.ceph(&["config-key", "get", "typed"])?.prints("from a file")?.ok()?;
    cluster.ceph(&["config-key", "get", "nothing"])?.prints("ENOENT")?.fails_with(2)?;
    cluster.ceph(&["mon", "getmap", "-o", &format!("{folder}/got")])?.ok()?;
    let mut print = cluster.ceph_root.tool("monmaptool");
    print.arg("--print").arg(cluster.chroot_path("got"));
    RunOutcome::run(&mut print, "")?.prints(&cluster.fsid)?.prints("mon.c")?.ok()?;
    cluster.ceph(&["auth", "get", "client.admin", "-o", &format!("{folder}/admin2.keyring")])?.ok()?;
    let keyring = format!("{folder}/admin2.keyring");
    cluster.ceph_with(&["-k", &keyring], &["mon", "stat"])?.prints("quorum 0,1,2 a,b,c")?.ok()?;
    cluster.ceph(&["--help"])?.prints("config-key")?.ok()?;
    Ok(())
}

/// A fourth monitor joins by `mon add` and its start, changes its address, and leaves.
pub(crate) fn membership(world: &World) -> Result<()> {
    let mut cluster = trio(world)?;
    let port = cluster.add("d", Kind::Moncluster);
    cluster.ceph(&["mon", "add", "d", &format!("127.0.0.1:{port}")])?.ok()?;
    cluster.ceph(&["mon", "getmap", "-o", &cluster.chroot_path("monmap").display().to_string()])?.ok()?;
    cluster.mkfs(cluster.mon("d")?)?;
    cluster.start("d")?;
    cluster.wait_for_quorum(&["a", "b", "c", "d"])?;
    cluster.ceph(&["mon", "add", "d", &format!("127.0.0.1:{port}")])?;
    cluster.ceph(&["mon", "rm", "d"])?.ok()?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    let code = cluster.reap("d")?;
    ensure!(code.is_some(), "a removed monitor must exit by itself, not by a signal");
    // The address of an absent member can be changed.
    cluster.ceph(&["mon", "add", "e", "127.0.0.1:5"])?.ok()?;
    cluster.ceph(&["mon", "set-addrs", "e", "v2:127.0.0.1:6"])?.ok()?;
    cluster.ceph(&["mon", "dump"])?.prints("127.0.0.1:6/0")?;
    cluster.ceph(&["mon", "rm", "e"])?.ok()?;
    cluster.stop("a", Signal::TERM)?;
    cluster.wait_for_quorum(&["b", "c"])?;
    Ok(())
}

/// Checks the commands that go to a single monitor instead of the quorum.
pub(crate) fn tell_ping_daemon(world: &World) -> Result<()> {
    let cluster = trio(world)?;
    for mon in ["a", "b", "c"] {
        let target = format!("mon.{mon}");
        cluster.ceph(&["tell", &target, "version"])?.prints("\"version\"")?.ok()?;
        let status = cluster.ceph(&["tell", &target, "mon_status"])?.json()?;
        ensure!(status["name"] == mon, "{target} reports its name as {}", status["name"]);
        let pong = ping(&cluster, &target)?;
        ensure!(pong["mon_status"]["name"] == mon, "ping {target}: {pong}");
        let socket = cluster.chroot_path(&format!("{mon}.asok")).display().to_string();
        for words in [
            &["mon_status"][..],
            &["version"],
            &["help"],
            &["perf", "dump"],
            &["config", "show"],
            &["sessions"],
            &["ops"],
        ] {
            cluster.ceph(&[&["daemon", &socket], words].concat())?.ok()?;
        }
        cluster.ceph(&["tell", &target, "compact"])?.prints("compacted rocksdb in ")?.ok()?;
        cluster.ceph(&["daemon", &socket, "compact"])?.prints("compacted rocksdb in ")?.ok()?;
    }
    let leader = cluster.wait_for_quorum(&["a", "b", "c"])?;
    let leader = format!("mon.{leader}");
    let history = cluster.ceph(&["tell", &leader, "dump_historic_ops"])?.json()?;
    ensure!(history["size"] == 20 && history["duration"] == 600, "{history}");
    // A full history keeps only the slowest operations, which need not include the next one.
    cluster.ceph(&["tell", &leader, "config", "set", "mon_op_history_size", "1000"])?.ok()?;
    cluster.ceph(&["config-key", "set", "remembered", "no matter what"])?.ok()?;
    let history = cluster.ceph(&["tell", &leader, "dump_historic_ops"])?.json()?;
    ensure!(history["size"] == 1000, "{history}");
    let ops = history["ops"].as_array().context("no list of operations")?;
    // The fields that ceph-mon of these releases shows.
    let mut expected = vec!["age", "description", "duration", "initiated_at", "type_data"];
    if cluster.ceph_root.release >= 20 {
        expected.insert(1, "continuous");
    }
    for op in ops {
        let mut keys: Vec<_> = op.as_object().into_iter().flatten().map(|(key, _)| key.as_str()).collect();
        keys.sort_unstable();
        ensure!(keys == expected, "{op}");
    }
    let found =
        ops.iter().any(|op| op["description"].as_str().is_some_and(|text| text.contains("remembered")));
    ensure!(found && !history.to_string().contains("no matter what"), "{history}");
    Ok(())
}

/// Runs `ceph ping`. `MonClient::ping_monitor` connects before it creates its `MonConnection`, so the client
/// segfaults if the monitor's greeting arrives in between; then this retries.
fn ping(cluster: &Cluster, target: &str) -> Result<Value> {
    wait::until("ceph ping to exit normally", DAEMON_TIMEOUT, || {
        let said = cluster.ceph(&["ping", target])?;
        if said.code == KILLED { Ok(None) } else { said.json().map(Some) }
    })
}
