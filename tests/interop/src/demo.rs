//! A step-by-step demo of the monitor with the unmodified `ceph` CLI.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;

use crate::case;
use crate::ceph_root::CephRoot;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{Daemons, SETTINGS, active_ranks, is_clean, rados, wait_for};
use crate::mount::Mount;
use crate::writer::{Writer, Writes};

/// Runs the demo. With KEEP set, the cluster stays up at the end until Enter is pressed.
pub(crate) fn demo(binary: &Path, roots: &Path, release: u8) -> Result<()> {
    let ceph_root = CephRoot::find(roots, release).map_err(anyhow::Error::msg)?;
    let keep = std::env::var_os("KEEP").is_some();

    print_heading("Three monitors are created and started");
    let plan = Plan { settings: SETTINGS, ..case::plan(case::MONCLUSTER_TRIO, &ceph_root) };
    let mut cluster = Cluster::create(binary, &ceph_root, keep, plan)?;
    let start = Instant::now();
    for name in ["a", "b", "c"] {
        cluster.start(name)?;
    }
    let leader = cluster.wait_for_quorum(&["a", "b", "c"])?;
    println!(
        "    quorum of three, led by mon.{leader}, {:.1} s after the start (seen through the command line)",
        start.elapsed().as_secs_f64()
    );

    print_heading(&format!("The unmodified ceph command of release {release} works against them"));
    show(&cluster, &["-s"])?;
    show(&cluster, &["config-key", "set", "demo/greeting", "hello"])?;
    show(&cluster, &["config-key", "get", "demo/greeting"])?;
    show(&cluster, &["auth", "get-or-create", "client.demo", "mon", "allow r"])?;
    show(&cluster, &["health", "detail"])?;

    print_heading("The leader is killed (SIGKILL) while a client writes without pause");
    let writer = Writer::start(&cluster, Writes::Keys)?;
    let leader = cluster.wait_for_quorum(&["a", "b", "c"])?;
    cluster.stop(&leader, Signal::KILL)?;
    let left: Vec<_> = ["a", "b", "c"].into_iter().filter(|name| *name != leader).collect();
    let next = cluster.wait_for_quorum(&left)?;
    let (writes, gap) = writer.finish()?;
    println!(
        "    mon.{leader} died, mon.{next} leads; {writes} writes, all acknowledged; longest gap {gap} ms"
    );

    print_heading(&format!("mon.{leader} comes back and catches up"));
    cluster.start(&leader)?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;

    let mut daemons = show_osds(&mut cluster)?;
    show_undo(&cluster)?;
    show_cephfs(&cluster, &mut daemons)?;

    print_heading("A fourth monitor is added");
    join(&mut cluster, "d", &["mon", "add"], &[])?;
    cluster.wait_for_quorum(&["a", "b", "c", "d"])?;
    show(&cluster, &["mon", "stat"])?;

    print_heading("One is replaced in a single step: mon.e follows as a learner, then takes mon.d's vote");
    join(&mut cluster, "e", &["mon", "learner", "add"], &["--mon-learner=true"])?;
    wait::until("the learner to follow", Duration::from_secs(30), || {
        let socket = cluster.chroot_path("e.asok").display().to_string();
        let said = cluster.ceph(&["daemon", &socket, "mon_status"])?;
        Ok((said.code == 0 && said.json()?["state"] == "learner").then_some(()))
    })?;
    wait::until("the learner to be in sync", Duration::from_secs(30), || {
        let said = cluster.ceph(&["mon", "replace", "d", "e"])?;
        if said.code != 0 {
            return Ok(None);
        }
        println!("    $ ceph mon replace d e\n    {}{}", said.out.trim(), said.err.trim());
        Ok(Some(()))
    })?;
    cluster.wait_for_quorum(&["a", "b", "c", "e"])?;
    cluster.reap("d")?;

    print_heading("It is removed again");
    show(&cluster, &["mon", "rm", "e"])?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    // It was started as a learner, so it would keep following after its removal from the monmap.
    cluster.stop("e", Signal::TERM)?;
    show(&cluster, &["-s"])?;

    if keep {
        println!("\nThe cluster stays up; its folder is {}", cluster.path("").display());
        println!("  ceph -c {} -s     (inside the Ceph root)", cluster.chroot_path("ceph.conf").display());
        println!("Press Enter to stop it.");
        std::io::stdin().read_line(&mut String::new())?;
    }
    drop(daemons);
    print_heading("All three shut down cleanly (SIGTERM)");
    for name in ["a", "b", "c"] {
        let code = cluster.stop(name, Signal::TERM)?;
        ensure!(code == Some(0), "mon.{name} exited with {code:?}");
    }
    println!("    done");
    Ok(())
}

/// Shows Ceph's OSDs and manager on the monitors, and that their clients do not notice when the leader dies.
fn show_osds(cluster: &mut Cluster) -> Result<Daemons> {
    print_heading("Three unmodified OSDs and a manager start, and a pool is created");
    let daemons = Daemons::start_mgr_and_osds(cluster)?;
    show(cluster, &["osd", "pool", "create", "data", "32"])?;
    show(cluster, &["osd", "pool", "application", "enable", "data", "rados"])?;
    wait_for(cluster, "clean PGs", is_clean)?;
    show(cluster, &["osd", "tree"])?;

    print_heading("The leader is killed in the middle of `rados bench`");
    // The OSDs are small, and a full one blocks writers. However fast the machine, this stays under half of their
    // capacity.
    let bench = ["bench", "10", "write", "-b", "4096", "-t", "8", "--max-objects", "50000"];
    let leader = cluster.wait_for_quorum(&["a", "b", "c"])?;
    let said = std::thread::scope(|scope| {
        let bench = scope.spawn(|| rados(cluster, &bench, ""));
        wait::until("the first objects", Duration::from_secs(30), || {
            Ok((!rados(cluster, &["ls"], "")?.is_empty()).then_some(()))
        })?;
        cluster.signal(&leader, Signal::KILL)?;
        bench.join().map_err(|_| anyhow::anyhow!("a panic while data was written"))?
    })?;
    let figures = ["Total writes made", "Bandwidth (MB/sec)", "Average Latency(s)", "Max latency(s)"];
    for line in said.lines().filter(|line| figures.iter().any(|figure| line.starts_with(figure))) {
        println!("    {line}");
    }
    println!("    mon.{leader} died, no write failed");
    cluster.reap(&leader)?;
    cluster.start(&leader)?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    wait_for(cluster, "clean PGs", is_clean)?;
    show(cluster, &["-s"])?;
    Ok(daemons)
}

/// Shows the preview of a CRUSH change, and its undo.
fn show_undo(cluster: &Cluster) -> Result<()> {
    let show_mon = |command: &str, arguments: &[&str]| {
        println!("    $ mon {command} {}", arguments.join(" "));
        let printed = case::preview::mon(cluster, "client.admin", command, arguments)?.ok()?;
        printed.lines().for_each(|line| println!("    {line}"));
        anyhow::Ok(printed)
    };
    print_heading("A CRUSH change is previewed, applied in spite of the warning, and undone");
    let change = ["osd", "crush", "reweight", "osd.0", "0"];
    show_mon("preview", &[&["--"], &change[..]].concat())?;
    show(cluster, &change)?;
    let history = case::preview::mon(cluster, "client.admin", "history", &["-o", "json"])?.json()?;
    let mut epochs = history["epochs"].as_array().into_iter().flatten();
    let changed =
        epochs.rfind(|epoch| epoch["changes"][0]["part"] == "crush").context("no change in the history")?;
    show_mon("undo", &["--yes", &changed["epoch"].to_string()])?;
    wait_for(cluster, "clean PGs", is_clean)
}

/// Shows CephFS with Ceph's MDS.
fn show_cephfs(cluster: &Cluster, daemons: &mut Daemons) -> Result<()> {
    const TEXT: &str = "hello from CephFS";
    print_heading("An unmodified MDS starts, and a file system is created");
    daemons.new_mds(cluster, "m")?;
    show(cluster, &["fs", "volume", "create", "files"])?;
    wait_for(cluster, "an active MDS", |status| !active_ranks(status).is_empty())?;
    show(cluster, &["mds", "stat"])?;

    print_heading("One client mounts it and writes a file, another reads it back");
    let (mut writer, mut reader) = (Mount::new(cluster)?, Mount::new(cluster)?);
    writer.run(&format!("put /greeting {TEXT}"))?;
    writer.unmount()?;
    let read = reader.run("get /greeting")?;
    println!("    /greeting: {read}");
    ensure!(read == TEXT, "the file's content differs from what was written");
    reader.unmount()
}

fn print_heading(text: &str) {
    println!("\n--> {text}");
}

/// Runs a `ceph` command and prints it with its output.
fn show(cluster: &Cluster, words: &[&str]) -> Result<()> {
    let shown: Vec<_> = words
        .iter()
        .map(|word| if word.contains(' ') { format!("'{word}'") } else { (*word).to_owned() })
        .collect();
    println!("    $ ceph {}", shown.join(" "));
    let said = cluster.ceph(words)?;
    for line in said.out.lines().chain(said.err.lines()) {
        println!("    {line}");
    }
    said.ok().map(drop)
}

/// Adds a monitor with the command `words name address`, creates its directory and starts it.
fn join(cluster: &mut Cluster, name: &str, words: &[&str], options: &[&str]) -> Result<()> {
    let port = cluster.add(name, Kind::Moncluster);
    show(cluster, &[words, &[name, &format!("127.0.0.1:{port}")]].concat())?;
    let map = cluster.chroot_path("monmap").display().to_string();
    cluster.ceph(&["mon", "getmap", "-o", &map])?.ok()?;
    cluster.mkfs(cluster.mon(name)?)?;
    let address = format!("--public-addrv=[v2:127.0.0.1:{port}]");
    cluster.start_with(name, &[options, &[&address]].concat())
}
