//! `mon doctor` and `mon clients` in a mixed quorum.

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::backup::{HTTP, http_url};
use crate::case::mixed::{QUICK, check_logs, form_quorum};
use crate::cluster::{Cluster, Kind};
use crate::outcome::RunOutcome;
use crate::runner::World;

const MONS: [(&str, Kind); 3] = [("a", Kind::CephMon), ("b", Kind::CephMon), ("c", Kind::Moncluster)];
const TIMEOUT: Duration = Duration::from_secs(60);

/// A ceph-mon answers the examination in a quorum and without one, and takes no harm.
pub(crate) fn examines_ceph_mon_peers(world: &World) -> Result<()> {
    let mut cluster = form_quorum(world, &MONS, &["a", "b"], &format!("{QUICK}\n{HTTP}"))?;
    wait_for_findings(&cluster, &json!([]))?;
    let socket = cluster.chroot_path("b.asok").display().to_string();
    cluster.ceph(&["daemon", &socket, "quorum", "exit"])?.ok()?;
    wait_for_findings(&cluster, &json!([["b", "out_of_quorum"]]))?;
    cluster.stop("a", Signal::KILL)?;
    wait_for_findings(&cluster, &json!([["a", "refused"]]))?;
    cluster.ceph(&["daemon", &socket, "quorum", "enter"])?.ok()?;
    cluster.start("a")?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    check_logs(&cluster)
}

fn wait_for_findings(cluster: &Cluster, wanted: &Value) -> Result<()> {
    let mut last = Value::Null;
    let found = wait::until("the findings", TIMEOUT, || {
        let mut doctor = Command::new(cluster.binary());
        let outcome =
            RunOutcome::run(doctor.args(["doctor", "-o", "json", "--url", &http_url(cluster, "c")?]), "")?;
        last = serde_json::from_str::<Value>(&outcome.out).context(outcome.err)?["findings"].take();
        let found: Value =
            last.as_array().into_iter().flatten().map(|it| json!([it["monitor"], it["cause"]])).collect();
        Ok((found == *wanted).then_some(()))
    });
    found.with_context(|| format!("wanted {wanted}, got {last}"))
}

/// The sessions of Ceph's clients at either program are listed and selected.
pub(crate) fn lists_clients(world: &World) -> Result<()> {
    let cluster = form_quorum(world, &MONS, &["a", "b"], QUICK)?;
    let mut watchers = Vec::new();
    for name in ["b", "c"] {
        let mut watch = cluster.ceph_running();
        watch.args(["-m", &format!("v2:127.0.0.1:{}", cluster.mon(name)?.port), "-w"]);
        watchers.push(watch.stdout(Stdio::null()).spawn()?);
    }
    let list = |filter: &[&str]| -> Result<Vec<Value>> {
        let mut clients = Command::new(cluster.binary());
        clients.args(["clients", "-o", "json", "-c"]).arg(cluster.path("moncluster.conf")).args(filter);
        let all: Vec<Value> =
            serde_json::from_value(RunOutcome::run(&mut clients, "")?.json()?["sessions"].take())?;
        // Those of `mon clients` itself have no host name.
        Ok(all.into_iter().filter(|session| session["host"] != "").collect())
    };
    let check = || {
        let all =
            wait::until("both sessions", TIMEOUT, || Ok(Some(list(&[])?).filter(|all| all.len() == 2)))?;
        let key_type = if world.ceph_root.release >= 20 { "aes256k" } else { "aes" };
        for session in &all {
            let port = cluster.mon(session["monitor"].as_str().unwrap_or_default())?.port;
            let seen =
                ["entity", "address", "protocol", "key_type", "monitor_address"].map(|field| &session[field]);
            ensure!(
                json!(seen)
                    == json!(["client.admin", "127.0.0.1", "v2", key_type, format!("127.0.0.1:{port}")]),
                "{session}"
            );
        }
        for (filter, count) in [
            (["--older-than", "luminous"], 0),
            (["--protocol", "v1"], 0),
            (["--protocol", "v2"], 2),
            (["--address", "127.0.0.1"], 2),
            (["--address", "127.0.0.2"], 0),
            (["--key-type", key_type], 2),
        ] {
            ensure!(list(&filter)?.len() == count, "{filter:?}");
        }
        Ok(())
    };
    let result = check();
    for mut watcher in watchers {
        watcher.kill()?;
        watcher.wait()?;
    }
    result
}
