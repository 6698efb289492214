//! CPU, memory and disk usage of a monitor process, from `/proc`.

use std::net::SocketAddr;
use std::time::Duration;

use rustix::process::Pid;

use crate::bench::{BenchError, listener};

pub(in crate::bench) struct Usage {
    addr: SocketAddr,
    pid: Pid,
}

/// The unit of times in `/proc/PID/stat` (`USER_HZ`).
const TICK: Duration = Duration::from_millis(10);

impl Usage {
    pub(in crate::bench) fn of_listener(addr: SocketAddr) -> Result<Self, BenchError> {
        Ok(Self { addr, pid: listener::find_process(addr).ok_or(BenchError::NoProcess(addr))? })
    }

    /// Returns the user and system time of all threads.
    pub(super) fn cpu(&self) -> Result<Duration, BenchError> {
        self.read("stat", parse_cpu_time)
    }

    pub(super) fn resident_bytes_max(&self) -> Result<u64, BenchError> {
        self.read("status", |status| {
            let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"))?;
            Some(kib.trim().parse::<u64>().ok()? << 10)
        })
    }

    /// Returns the bytes that the process has caused to be written to disks.
    pub(in crate::bench) fn written_bytes(&self) -> Result<u64, BenchError> {
        self.read("io", |io| io.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok()))
    }

    fn read<T>(&self, file: &str, parse: impl Fn(&str) -> Option<T>) -> Result<T, BenchError> {
        let text = std::fs::read_to_string(format!("/proc/{}/{file}", self.pid.as_raw_nonzero()));
        text.ok().and_then(|text| parse(&text)).ok_or(BenchError::NoProcess(self.addr))
    }
}

/// Returns the user and system time of all threads of a process.
pub(in crate::bench) fn cpu_time(pid: u32) -> Option<Duration> {
    parse_cpu_time(&std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

fn parse_cpu_time(stat: &str) -> Option<Duration> {
    // The preceding program name may contain spaces.
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    times.map(|ticks| Some(TICK * ticks.parse().ok()?)).sum()
}
