//! A private network: a bridge, and a namespace for every monitor.
//!
//! ```text
//!   clients -- br 10.N.0.1 --+-- 10.N.0.10  namespace of slot 0
//!                            +-- 10.N.0.11  namespace of slot 1 ...
//! ```
//! The runner itself has private network and mount namespaces (`cargo xtask nemesis` creates them), so nothing is
//! left when it exits. Neighbours have permanent ARP entries. A link is cut in one direction by giving its sender
//! an unused MAC address for the peer. Packets are then dropped silently, as on a broken wire.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use mon_interop::process::Process;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::delay::{Relay, VXLAN_PORT};

/// A directed link from one slot to another.
pub(crate) type Link = (usize, usize);

/// The network of one cluster.
#[derive(Debug)]
pub(crate) struct Network {
    number: u8,
    slots: Vec<Namespace>,
    blocked: BTreeSet<Link>,
    nonce: u64,
    /// Started by the first call of `delay_links`.
    relay: Option<Relay>,
}

type Job = Box<dyn FnOnce() + Send>;

/// A network namespace, with a thread that runs jobs in it.
#[derive(Debug)]
pub(crate) struct Namespace {
    name: String,
    address: Ipv4Addr,
    jobs: mpsc::Sender<Job>,
    probe: UdpSocket,
}

/// UDP port for the link probes in each monitor's namespace.
const PROBE_PORT: u16 = 9;
/// One-way delay of delayed links.
pub(crate) const LINK_DELAY: Duration = Duration::from_millis(50);
/// Timeout for a probe packet. It allows for a busy machine.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

impl Network {
    /// Creates a bridge without any slots. `number` is the second byte of its addresses.
    pub(crate) fn create(number: u8) -> Result<Self> {
        ip(&format!(
            "link set lo up\n\
             link add br{number} type bridge\n\
             addr add 10.{number}.0.1/24 dev br{number}\n\
             link set br{number} up\n"
        ))?;
        Ok(Self { number, slots: Vec::new(), blocked: BTreeSet::new(), nonce: 0, relay: None })
    }

    /// Adds a namespace and returns its slot.
    pub(crate) fn add(&mut self) -> Result<usize> {
        let (number, slot) = (self.number, self.slots.len());
        let name = format!("n{number}-{slot}");
        ip(&format!(
            "netns add {name}\n\
             link add v{number}-{slot} type veth peer name eth0 address {mac} netns {name}\n\
             link set v{number}-{slot} master br{number} up\n",
            mac = self.mac(slot),
        ))?;
        in_namespace(
            &name,
            &format!("addr add {}/24 dev eth0\nlink set lo up\nlink set eth0 up\n", self.address(slot)),
        )?;
        self.slots.push(Namespace::enter(name, self.address(slot))?);
        for other in 0..slot {
            self.apply((slot, other))?;
            self.apply((other, slot))?;
        }
        Ok(slot)
    }

    pub(crate) fn address(&self, slot: usize) -> Ipv4Addr {
        Ipv4Addr::new(10, self.number, 0, 10 + slot as u8)
    }

    /// Returns all slots.
    pub(crate) fn slots(&self) -> Vec<usize> {
        (0..self.slots.len()).collect()
    }

    /// Returns the links that `is_selected` accepts, by their sender and receiver.
    pub(crate) fn links(&self, is_selected: impl Fn(usize, usize) -> bool) -> BTreeSet<Link> {
        let all = (0..self.slots.len()).flat_map(|from| (0..self.slots.len()).map(move |to| (from, to)));
        all.filter(|(from, to)| from != to && is_selected(*from, *to)).collect()
    }

    /// Returns a slot's namespace.
    pub(crate) fn namespace(&self, slot: usize) -> &Namespace {
        &self.slots[slot]
    }

    fn mac(&self, slot: usize) -> String {
        format!("02:00:00:{:02x}:00:{slot:02x}", self.number)
    }

    /// Blocks exactly these links, each in the direction that it names.
    pub(crate) fn block(&mut self, links: BTreeSet<Link>) -> Result<()> {
        let changed: Vec<Link> = self.blocked.symmetric_difference(&links).copied().collect();
        self.blocked = links;
        changed.into_iter().try_for_each(|link| self.apply(link))
    }

    fn apply(&self, link: Link) -> Result<()> {
        let (from, to) = link;
        let mac = if self.blocked.contains(&link) { "02:00:00:ff:ff:ff".into() } else { self.mac(to) };
        in_namespace(
            &self.slots[from].name,
            &format!("neigh replace {} lladdr {mac} dev eth0 nud permanent\n", self.address(to)),
        )
    }

    /// Returns whether the kernel supports [`Network::delay_links`].
    pub(crate) fn can_delay(&self) -> bool {
        let batch = format!("link add vx0 type vxlan id 1 dstport {VXLAN_PORT}\nlink del vx0\n");
        self.slots.first().is_some_and(|slot| in_namespace(&slot.name, &batch).is_ok())
    }

    /// Delays all links between these slots by [`LINK_DELAY`].
    pub(crate) fn delay_links(&mut self, slots: &[usize]) -> Result<()> {
        let bridge = Ipv4Addr::new(10, self.number, 0, 1);
        if self.relay.is_none() {
            self.relay = Some(Relay::start(bridge, LINK_DELAY)?);
        }
        for slot in slots {
            // The relay cannot split a GSO packet.
            let (mac, address) = (self.mac(*slot), self.address(*slot));
            let batch = format!(
                "link add vx0 address {mac} type vxlan id 1 remote {bridge} dstport {VXLAN_PORT} \
                 dev eth0 nolearning noudpcsum\n\
                 addr add {address}/32 dev vx0\n\
                 link set vx0 gso_max_segs 1 up\n"
            );
            in_namespace(&self.slots[*slot].name, &batch)?;
        }
        for from in slots {
            let route = |to: &usize| {
                let (mac, address) = (self.mac(*to), self.address(*to));
                format!(
                    "neigh add {address} lladdr {mac} dev vx0 nud permanent\nroute add {address} dev vx0\n"
                )
            };
            let batch: String = slots.iter().filter(|to| *to != from).map(route).collect();
            in_namespace(&self.slots[*from].name, &batch)?;
        }
        Ok(())
    }

    /// Undoes [`Network::delay_links`]. Packets in flight are lost.
    pub(crate) fn restore_links(&self, slots: &[usize]) -> Result<()> {
        slots.iter().try_for_each(|slot| in_namespace(&self.slots[*slot].name, "link del vx0\n"))
    }

    /// Sends a packet over every link between these slots, and returns the links over which none arrived.
    pub(crate) fn dead_links(&mut self, slots: &[usize]) -> Result<BTreeSet<Link>> {
        self.nonce += 1;
        let links = || slots.iter().flat_map(|from| slots.iter().map(move |to| (*from, *to)));
        let mut silent: BTreeSet<Link> = links().filter(|(from, to)| from != to).collect();
        for (from, to) in &silent {
            let packet = [self.nonce.to_le_bytes(), (*from as u64).to_le_bytes()].concat();
            // A socket error counts as a lost packet.
            let _ = self.slots[*from].probe.send_to(&packet, (self.address(*to), PROBE_PORT));
        }
        let start = Instant::now();
        // Wait for the packets that should arrive. Those on blocked links have had the same time.
        while !silent.is_subset(&self.blocked) && start.elapsed() < PROBE_TIMEOUT {
            for to in slots {
                let mut packet = [0; 16];
                while let Ok(16) = self.slots[*to].probe.recv(&mut packet) {
                    if packet[..8] == self.nonce.to_le_bytes() {
                        silent.remove(&(usize::from(packet[8]), *to));
                    }
                }
            }
        }
        Ok(silent)
    }
}

impl Namespace {
    fn enter(name: String, address: Ipv4Addr) -> Result<Self> {
        let (jobs, inbox) = mpsc::channel::<Job>();
        let (ready, entered) = mpsc::channel();
        let path = format!("/run/netns/{name}");
        std::thread::Builder::new().name(name.clone()).spawn(move || {
            let enter = || -> Result<UdpSocket> {
                let file = File::open(&path).with_context(|| path.clone())?;
                move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))?;
                let probe = UdpSocket::bind((address, PROBE_PORT))?;
                probe.set_read_timeout(Some(Duration::from_millis(5)))?;
                Ok(probe)
            };
            // The receiver is gone if the network has been dropped.
            let _ = ready.send(enter());
            inbox.into_iter().for_each(|job| job());
        })?;
        let probe = entered.recv().context("the thread of a namespace exited")??;
        Ok(Self { name, address, jobs, probe })
    }

    /// Runs a shell script in the namespace.
    pub(crate) fn shell(&self, script: &str) -> Result<()> {
        let output = Command::new("ip").args(["netns", "exec", &self.name, "sh", "-ec", script]).output()?;
        ensure!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(())
    }

    /// Starts a process in the namespace.
    pub(crate) fn start(&self, process: &mut Process, command: Command) -> Result<()> {
        process.start_through(command, |mut command| Ok(self.run(move || command.spawn())??))
    }

    /// Runs `work` in the namespace. Processes that it starts stay in the namespace.
    pub(crate) fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
        let (answer, answered) = mpsc::channel();
        self.jobs
            .send(Box::new(move || {
                let _ = answer.send(work());
            }))
            .ok()
            .context("the thread of a namespace exited")?;
        answered.recv().with_context(|| format!("work in namespace {} ({}) failed", self.name, self.address))
    }
}

fn ip(batch: &str) -> Result<()> {
    run_ip(Command::new("ip").args(["-batch", "-"]), batch)
}

fn in_namespace(name: &str, batch: &str) -> Result<()> {
    run_ip(Command::new("ip").args(["-n", name, "-batch", "-"]), batch)
}

fn run_ip(command: &mut Command, batch: &str) -> Result<()> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .context("cannot run ip: apt-get install iproute2")?;
    if let Some(mut input) = child.stdin.take() {
        input.write_all(batch.as_bytes())?;
    }
    let output = child.wait_with_output()?;
    ensure!(output.status.success(), "ip: {}\n{batch}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
