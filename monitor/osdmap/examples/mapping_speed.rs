//! Measures the time per CRUSH mapping: three replicas among 2,000 OSDs in 100 hosts and 10 racks.
//!
//! ```text
//! cargo run --release -p mon-osdmap --example mapping_speed
//! cargo run --release -p mon-osdmap --example mapping_speed -- /tmp/map crushtool -i /tmp/map
//! ```
//! The second form writes the map to the file, and also measures the given command.

use std::error::Error;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use mon_osdmap::crush::{CrushMap, Location, Mapper};
use mon_types::features::Features;
use mon_types::release::Release;

const OSDS: i32 = 2_000;
const MAPPINGS: u32 = 400_000;
const REPLICAS: usize = 3;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    for (title, odd) in [("equal OSDs", false), ("OSDs of three sizes", true)] {
        let map = cluster(odd)?;
        println!("{title}: {:.2} us", micros(time_mapper(&map)));
        if let Some((file, command)) = arguments.split_first() {
            std::fs::write(file, map.to_bytes(Features::all(Release::Pacific)))?;
            println!("{title}: {:.2} us ({})", micros(time_command(command)?), command.join(" "));
        }
    }
    Ok(())
}

fn micros(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6 / f64::from(MAPPINGS)
}

fn cluster(odd: bool) -> Result<CrushMap, Box<dyn Error>> {
    let mut map = CrushMap::of_new_cluster(1, [1, 10])?;
    for osd in 0..OSDS {
        let places = [format!("host=h{}", osd / 20), format!("rack=r{}", osd / 200), "root=default".into()];
        let weight = if odd { 0x1_0000 * (1 + osd as u32 % 3) } else { 0x1_0000 };
        map.set_item(osd, weight, &format!("osd.{osd}"), &Location::parse(&places)?)?;
    }
    Ok(map)
}

fn time_mapper(map: &CrushMap) -> Duration {
    let begun = Instant::now();
    let mapper = Mapper::new(map);
    let weights = vec![0x1_0000; OSDS as usize];
    let Some(mut rule) = mapper.rule(0, REPLICAS, 1, &weights) else {
        return Duration::ZERO;
    };
    for x in 0..MAPPINGS {
        std::hint::black_box(rule.map(x));
    }
    begun.elapsed()
}

/// Returns the command's time for all mappings, excluding its startup.
fn time_command(command: &[String]) -> Result<Duration, Box<dyn Error>> {
    let (program, arguments) = command.split_first().ok_or("name a command after the file")?;
    let run = |last: u32| -> Result<Duration, Box<dyn Error>> {
        let begun = Instant::now();
        let range = ["--min-x", "0", "--max-x", &last.to_string()].map(String::from);
        let test = ["--test", "--rule", "0", "--num-rep", &REPLICAS.to_string(), "--show-bad-mappings"];
        let mut command = Command::new(program);
        let status = command.args(arguments).args(test).args(range).stdout(Stdio::null()).status()?;
        if status.success() { Ok(begun.elapsed()) } else { Err(format!("{program}: {status}").into()) }
    };
    let start = run(0)?;
    Ok(run(MAPPINGS)?.saturating_sub(start))
}
