//! Moves the sessions of Ceph's daemons and clients to a known monitor. They pick one at random, and how long a fault
//! stalls them depends on that choice.

use std::collections::BTreeSet;
use std::net::{Shutdown, TcpStream};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::round::Lab;
use crate::daemons::site_of;
use crate::member::PORT;

/// The daemons and clients of the thrash have fewer open files than this.
const FILES_MAX: i32 = 1024;

/// Breaks all their connections to other monitors, while their hosts can reach only this one.
pub(super) fn attach(lab: &mut Lab, monitor: usize) -> Result<()> {
    let cluster = &mut lab.cluster;
    let (count, stretch, client_slot) = (cluster.monitors.len(), cluster.stretch, cluster.client_slot());
    let monitor_of = |slot: usize| match slot - count {
        // In stretch mode, a monitor serves only the OSDs of its own site.
        site if stretch && slot != client_slot && site != site_of(monitor) => 2 * site,
        _ => monitor,
    };
    let daemons = cluster.daemons.iter().filter_map(|daemon| Some((daemon.process.pid()?, daemon.slot)));
    let processes: Vec<_> = daemons.chain([(lab.clients.pid(), client_slot)]).collect();
    cluster
        .network
        .block(cluster.network.links(|from, to| from >= count && to < count && to != monitor_of(from)))?;
    cluster.wait_for("the daemons and clients to change their monitor", |cluster| {
        for (pid, slot) in &processes {
            let wanted = cluster.address(&cluster.monitors[monitor_of(*slot)]);
            let (mut right, mut wrong) = (0, 0);
            for socket in sockets(*pid)? {
                match socket.peer_addr() {
                    Ok(peer) if peer == wanted => right += 1,
                    Ok(peer) if peer.port() == PORT => {
                        wrong += u32::from(socket.shutdown(Shutdown::Both).is_ok())
                    }
                    Ok(_) | Err(_) => {}
                }
            }
            ensure!(
                right > 0 && wrong == 0,
                "process {pid} has {right} connections to {wanted}, and {wrong} others"
            );
        }
        Ok(())
    })?;
    lab.wait_for_io(&[])?;
    lab.cluster.network.block(BTreeSet::new())
}

/// Returns copies of a child's open files. Those that are no TCP sockets have no peer address.
pub(super) fn sockets(pid: u32) -> Result<impl Iterator<Item = TcpStream>> {
    let process = pidfd_open(Pid::from_raw(pid.try_into()?).context("no process id")?, PidfdFlags::empty())?;
    Ok((0..FILES_MAX)
        .filter_map(move |file| pidfd_getfd(&process, file, PidfdGetfdFlags::empty()).ok())
        .map(TcpStream::from))
}
