//! The Linux kernel's RBD and CephFS clients.

use anyhow::{Context, Result, ensure};
use mon_interop::guest::Guest;
use rustix::process::Signal;

use crate::case::{MONCLUSTER_TRIO, msgr1, plan};
use crate::cluster::{Cluster, Plan};
use crate::daemons::{Daemons, SETTINGS, active_ranks, wait_for};
use crate::outcome::RunOutcome;
use crate::runner::{Skip, World, note};

const ALL: [&str; 3] = ["a", "b", "c"];
/// Values of `ms_mode`. Without one the kernel speaks msgr1.
const MODES: [Option<&str>; 4] = [None, Some("crc"), Some("prefer-crc"), Some("secure")];

const WRITE_BLOCKS: &str = "head -c 262144 /dev/urandom >/tmp/data && dd if=/tmp/data of=/dev/rbd0 bs=256k oflag=direct \
    && dd if=/dev/rbd0 bs=256k count=1 iflag=direct | cmp - /tmp/data";
const WRITE_FILE: &str = "dd if=/tmp/data of=/mnt/file bs=256k conv=fsync && echo 3 >/proc/sys/vm/drop_caches && cmp /mnt/file /tmp/data";
const UNMAP: &str = "echo 0 force >/sys/bus/rbd/remove_single_major";

/// Maps an image and mounts a file system over msgr1, and with each mode of msgr2.
pub(crate) fn maps_and_mounts(world: &World) -> Result<()> {
    let kernel = world.ceph_root.kernel();
    ensure!(Guest::can_boot(&kernel), Skip("no QEMU or no kernel here (cargo xtask interop kernel)".into()));
    let mut guest = Guest::boot(&kernel)?;
    note(format!("Linux {}", guest.run("uname -r")?));
    let settings = format!("{SETTINGS}osd pool default size = 1\nosd pool default pg num = 2\n");
    // The kernel supports no other key type.
    let plan = Plan { settings: &settings, key_type: "aes", ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let (mut cluster, v1_ports) = msgr1::cluster(world, plan)?;
    let mut daemons = Daemons::default();
    daemons.new_osd(&cluster, 0)?;
    daemons.new_mds(&cluster, "a")?;
    for pool in ["rbd", "meta", "data"] {
        cluster.ceph(&["osd", "pool", "create", pool])?.ok()?;
    }
    cluster.ceph(&["fs", "new", "vol", "meta", "data"])?.ok()?;
    wait_for(&cluster, "an active MDS", |status| active_ranks(status).len() == 1)?;
    let key = cluster.ceph(&["auth", "get-key", "client.admin"])?.ok()?;

    let v2_ports: Vec<u16> = cluster.mons.iter().map(|mon| mon.port).collect();
    for mode in MODES {
        let ports = if mode.is_some() { &v2_ports } else { &v1_ports };
        let mons: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let option = mode.map(|mode| format!(",ms_mode={mode}")).unwrap_or_default();
        let options = format!("name=admin,secret={}{option}", key.trim());
        let name = mode.unwrap_or("msgr1");
        use_cluster(&mut guest, &mut cluster, &mons.join(","), &options, name).context(name)?;
    }
    Ok(())
}

fn use_cluster(
    guest: &mut Guest,
    cluster: &mut Cluster,
    mons: &str,
    options: &str,
    image: &str,
) -> Result<()> {
    let mut rbd = cluster.ceph_root.tool("rbd");
    rbd.arg("-c").arg(cluster.chroot_path("ceph.conf"));
    RunOutcome::run(
        rbd.args(["create", "--size=16M", "--image-feature=layering,exclusive-lock", image]),
        "",
    )?
    .ok()?;
    let map = format!("echo '{mons} {options} rbd {image} -' >/sys/bus/rbd/add_single_major");
    guest.run(&map)?;
    guest.run(&format!("mount -t ceph {mons}:/ /mnt -o {options},noshare"))?;

    // Kill each monitor in turn, which includes the leader and the one that the kernel is connected to. df then
    // needs a new session, for which the kernel reclaims its global ID.
    for name in ALL {
        let writes = format!("for i in 1 2; do {WRITE_BLOCKS} && {WRITE_FILE} && df /mnt || exit 1; done");
        guest.run_while(&writes, || cluster.stop(name, Signal::KILL).map(drop))?;
        cluster.start(name)?;
        cluster.wait_until_in_quorum(name)?;
    }
    guest.run("df /mnt && umount /mnt")?;

    let client = guest.run("cat /sys/bus/rbd/devices/0/client_addr")?;
    cluster.ceph(&["osd", "blocklist", "add", &client])?.ok()?;
    guest.run(&format!("for i in $(seq 60); do {WRITE_BLOCKS} || exit 0; sleep 1; done; exit 1"))?;
    guest.run(UNMAP)?;

    // The blocklisted mapping could not release its lock. The new one has the monitor blocklist the owner, and takes over.
    cluster.ceph(&["osd", "blocklist", "rm", &client])?.ok()?;
    guest.run(&format!("{map} && {WRITE_BLOCKS} && {UNMAP}"))?;
    let blocklist = cluster.ceph(&["osd", "blocklist", "ls"])?.ok()?;
    ensure!(
        blocklist.contains(&client),
        "the kernel did not blocklist the lock's owner {client}: {blocklist}"
    );
    Ok(())
}
