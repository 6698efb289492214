//! The status page in a real browser. `KEEP=1` leaves screenshots in the cluster's directory.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use crate::browser::Browser;
use crate::case::backup::{HTTP, http_url};
use crate::case::{MONCLUSTER_TRIO, plan};
use crate::cluster::{Cluster, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS};
use crate::outcome::RunOutcome;
use crate::runner::{World, note};

const READ_TOKEN: &str = "read-0123456789abcdef";
const MARKUP: &str = "<b id=injected>markup stays text</b>";

/// The page requires the token, shows a new leader within two seconds, and keeps working without a quorum.
pub(crate) fn follows_the_leader(world: &World) -> Result<()> {
    let settings = format!("{SETTINGS}{HTTP}");
    let plan = Plan { settings: &settings, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, plan)?;
    let mut browser = Browser::start(&cluster.path("browser"))?;
    fs::write(cluster.path("token"), "admin-0123456789abcdef")?;
    fs::write(cluster.path("read-token"), READ_TOKEN)?;
    let files =
        [("http-token-file", "token"), ("http-read-token-file", "read-token"), ("backup-path", "backups")];
    let [admin, read, backups] =
        files.map(|(option, name)| format!("--mon-{option}={}", cluster.path(name).display()));
    for (name, _) in MONCLUSTER_TRIO {
        cluster.start_with(
            name,
            &[&admin, &read, &backups, "--mon-backup-interval=3600", "--mon-backup-min-avail=0"],
        )?;
    }
    let leader = cluster.wait_for_quorum(&["a", "b", "c"])?;
    let peons: Vec<&str> =
        MONCLUSTER_TRIO.iter().map(|(name, _)| *name).filter(|name| *name != leader).collect();
    // In Debian's packages this module fails to load, which would fill the screenshot.
    cluster.ceph(&["mgr", "module", "disable", "restful"])?.ok()?;
    let _daemons = Daemons::start_mgr_and_osds(&cluster)?;
    cluster.ceph(&["osd", "pool", "create", "data", "8"])?.ok()?;
    cluster.ceph(&["osd", "pool", "application", "enable", "data", "rbd"])?.ok()?;

    browser.call("Page.navigate", json!({"url": format!("{}/ui", http_url(&cluster, peons[0])?)}))?;
    shows(&mut browser, "login", "Token")?;
    let log_in = |token| {
        format!("document.getElementById('token').value = '{token}'; document.forms[0].requestSubmit()")
    };
    browser.evaluate(&log_in("wrong"))?;
    shows(&mut browser, "banner", "rejected the token")?;
    browser.evaluate(&log_in(READ_TOKEN))?;
    shows(&mut browser, "leader", &format!("mon.{leader}"))?;
    shows(&mut browser, "osds", "3 of 3 up")?;
    shows(&mut browser, "data", "active+clean")?;
    shows(&mut browser, "data", "Raw capacity")?;
    shows(&mut browser, "daemons", "active")?;
    shows(&mut browser, "backup", "ago")?;

    let killed = Instant::now();
    cluster.stop(&leader, Signal::KILL)?;
    wait::until("the page to show a new leader", DAEMON_TIMEOUT, || {
        let shown = browser.text("leader")?;
        Ok(peons.iter().any(|name| shown == format!("mon.{name}")).then_some(()))
    })?;
    let took = killed.elapsed();
    note(format!("the page showed the new leader after {took:.2?}"));
    ensure!(took < Duration::from_secs(2), "the page showed the new leader after {took:.2?}");
    shows(&mut browser, "elections", "leader lost")?;
    shows(&mut browser, "checks", "MON_DOWN")?;
    shows(&mut browser, "links", "no")?;
    shows(&mut browser, "findings", "is refused")?;
    screenshot(&mut browser, &cluster, "light", 1200)?;

    cluster.ceph(&["log", MARKUP])?.ok()?;
    shows(&mut browser, "log", MARKUP)?;
    cluster.stop(peons[1], Signal::KILL)?;
    shows(&mut browser, "leader", "no quorum")?;
    screenshot(&mut browser, &cluster, "dark", 390)?;
    cluster.stop(peons[0], Signal::KILL)?;
    shows(&mut browser, "banner", "does not respond")?;
    ensure!(browser.errors.is_empty(), "{:?}", browser.errors);
    Ok(())
}

fn shows(browser: &mut Browser, id: &str, text: &str) -> Result<()> {
    let shown = wait::until(&format!("'{text}' in #{id}"), DAEMON_TIMEOUT, || {
        Ok(browser.text(id)?.contains(text).then_some(()))
    });
    shown.with_context(|| format!("the page has: {:?}", browser.evaluate("document.body.innerText")))
}

/// Saves a screenshot, and checks that the page fits the width.
fn screenshot(browser: &mut Browser, cluster: &Cluster, scheme: &str, width: u32) -> Result<()> {
    browser.call(
        "Emulation.setEmulatedMedia",
        json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]}),
    )?;
    let metrics = json!({"width": width, "height": 700, "deviceScaleFactor": 1, "mobile": false});
    browser.call("Emulation.setDeviceMetricsOverride", metrics)?;
    let needed = browser.evaluate("document.documentElement.scrollWidth")?;
    ensure!(needed == width, "the page is {needed} pixels wide in a window of {width}");
    let png = browser.call("Page.captureScreenshot", json!({"captureBeyondViewport": true}))?;
    let mut decode = Command::new("sh");
    decode.args(["-c", r#"base64 -d > "$0""#]).arg(cluster.path(&format!("{scheme}.png")));
    RunOutcome::run(&mut decode, png["data"].as_str().context("no screenshot")?)?.ok().map(drop)
}
