//! Wall-clock and CPU time of each part of a run. On a busy machine only the CPU time is meaningful.

use std::fs;
use std::io;
use std::process::{Child, ExitStatus};
use std::time::{Duration, Instant};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

/// Ticks per second in /proc/PID/stat, on all known Linux systems.
const TICKS: u64 = 100;

/// The parts of a run, and its start time.
#[derive(Debug)]
pub(super) struct Times {
    begun: Instant,
    parts: Vec<Part>,
}

#[derive(Debug)]
struct Part {
    name: String,
    wall: Duration,
    processor: Duration,
}

impl Default for Times {
    fn default() -> Self {
        Self { begun: Instant::now(), parts: Vec::new() }
    }
}

impl Times {
    /// Records a part. Parts with the same name are summed.
    pub(super) fn add(&mut self, name: &str, wall: Duration, processor: Duration) {
        match self.parts.iter_mut().find(|part| part.name == name) {
            Some(part) => {
                part.wall += wall;
                part.processor += processor;
            }
            None => self.parts.push(Part { name: name.to_owned(), wall, processor }),
        }
    }

    /// Adds the parts of a track, prefixed with its name.
    pub(super) fn merge(&mut self, track: &str, times: Self) {
        for part in times.parts {
            self.add(&format!("{track}: {}", part.name), part.wall, part.processor);
        }
    }

    /// Formats the table, longest part first. It is empty for a run of one part.
    pub(super) fn table(&mut self) -> String {
        if self.parts.len() < 2 {
            return String::new();
        }
        self.parts.sort_by_key(|part| std::cmp::Reverse(part.wall));
        let processor = self.parts.iter().map(|part| part.processor).sum();
        let all = Part { name: "all".to_owned(), wall: self.begun.elapsed(), processor };
        let mut table = format!("{:<60} {:>9} {:>9}\n", "Time per step (minutes)", "wall", "CPU");
        for part in self.parts.iter().chain([&all]) {
            let (wall, processor) = (minutes(part.wall), minutes(part.processor));
            table.push_str(&format!("{:<60} {wall:>9} {processor:>9}\n", part.name));
        }
        table
    }
}

fn minutes(time: Duration) -> String {
    let tenths = time.as_millis() / 100;
    format!("{}:{:02}.{}", tenths / 600, tenths / 10 % 60, tenths % 10)
}

/// Waits for a process. Returns its exit status, and the CPU time of it and of all the children that it waited for.
pub(super) fn wait(child: &mut Child) -> io::Result<(ExitStatus, Duration)> {
    // Do not reap it yet, so that /proc still has its times.
    waitid(WaitId::Pid(Pid::from_child(child)), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT)?;
    let stat = fs::read_to_string(format!("/proc/{}/stat", child.id())).unwrap_or_default();
    Ok((child.wait()?, processor_time(&stat)))
}

/// Sums the fields utime, stime, cutime and cstime. The process name before them may hold anything.
fn processor_time(stat: &str) -> Duration {
    let fields = stat.rsplit_once(") ").map_or("", |(_, fields)| fields).split(' ');
    let ticks: u64 = fields.skip(11).take(4).filter_map(|field| field.parse::<u64>().ok()).sum();
    Duration::from_millis(ticks * 1000 / TICKS)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_longest_part_comes_first_and_the_sum_last() {
        let mut times = Times::default();
        times.add("short", Duration::from_secs(2), Duration::from_secs(1));
        assert_eq!(times.table(), "");
        let mut track = Times::default();
        track.add("long", Duration::from_secs(60), Duration::from_secs(30));
        track.add("long", Duration::from_secs(5), Duration::ZERO);
        times.merge("track", track);
        let table = times.table();
        let names: Vec<&str> = table.lines().map(|line| line.split("  ").next().unwrap()).collect();
        assert_eq!(names, ["Time per step (minutes)", "track: long", "short", "all"]);
        assert!(table.contains("1:05.0    0:30.0") && table.ends_with("0:31.0\n"), "{table}");
    }

    #[test]
    fn processor_time_is_that_of_children_too() {
        let stat = "7 (a) b) Z 1 7 7 0 -1 0 0 0 0 0 110 20 300 4 20 0 1 0 5";
        assert_eq!(processor_time(stat), Duration::from_millis(4340));
        let mut child = Command::new("sh").args(["-c", "exit 3"]).spawn().unwrap();
        assert_eq!(wait(&mut child).unwrap().0.code(), Some(3));
    }
}
