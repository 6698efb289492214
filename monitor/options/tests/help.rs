//! Compares `config help` and `config ls` for every option of every release with ceph-mon's output.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::io::{self, Write};

use mon_options::show::{help_json, help_text, ls_text};
use mon_options::value::float;
use mon_options::{OptionSpec, Schema, Table, option_name};
use mon_types::release::Release;
use serde::Serialize;
use serde_json::Value;
use serde_json::ser::{Formatter, Serializer};
use sha2::{Digest, Sha256};

/// Prints floats as ceph-mon does.
struct CephFloatFormatter;

impl Formatter for CephFloatFormatter {
    fn write_f64<W: Write + ?Sized>(&mut self, out: &mut W, value: f64) -> io::Result<()> {
        out.write_all(float::general(value).as_bytes())
    }
}

/// Clears the descriptions: moncluster has its own, so they are not compared.
fn undescribed(option: OptionSpec<'_>) -> OptionSpec<'_> {
    OptionSpec { desc: "", long_desc: "", ..option }
}

fn json(option: OptionSpec<'_>) -> String {
    let mut out = Vec::new();
    help_json(&undescribed(option))
        .serialize(&mut Serializer::with_formatter(&mut out, CephFloatFormatter))
        .unwrap();
    String::from_utf8(out).unwrap()
}

fn digest(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

/// The digests are of the output of 16.2.15, 18.2.7 and 20.2.4: the options sorted by name, one per line and
/// without descriptions, and `config ls` without a manager.
#[test]
fn all_options_of_all_releases_match_ceph_mon() {
    let releases = [
        (
            Release::Pacific,
            1808,
            "f914b8cc17d6e824c92ae0b6d96af74acb225c636d07d07fa7b74d25805681f4",
            "b13081f94e9c8bd2a27cd4253d61785ee70c5672a128c22260b3f1ce688d07e1",
        ),
        (
            Release::Reef,
            1972,
            "d16db72600b8340c0c70a396ba4689b8caed83191dbec8b9f0c07ea5ac99184b",
            "4026a454ef68093e68774f1e279825ae0783f460acc263376359e6cbd3f02632",
        ),
        (
            Release::Tentacle,
            2146,
            "8055562b58fa4c7b6712e4facf4f6a52d3d9fa3444e8ebe0091c0ae0bd81abed",
            "a74407533709b233087e1672b2905aff5e36979ec2b8692902553262d858566a",
        ),
    ];
    for (release, count, help, listed) in releases {
        let lines: Vec<_> = Table::of(release).all().map(|option| json(option) + "\n").collect();
        assert_eq!((lines.len(), digest(&lines.concat()).as_str()), (count, help), "{release}");
        assert_eq!(digest(&ls_text(&Schema::new(release))), listed, "{release}");
    }
}

#[test]
fn help_output_matches_ceph_mon() {
    let options = Schema::new(Release::Pacific);
    let mut compared = 0;
    for line in include_str!("../testdata/commands-16.jsonl").lines() {
        let step: Value = serde_json::from_str(line).unwrap();
        let command = &step["cmd"];
        if command["prefix"] != "config help" {
            continue;
        }
        let option = options.find(&option_name(command["key"].as_str().unwrap()));
        let shown = option.map(|option| match command.get("format") {
            Some(_) => json(option),
            None => help_text(&undescribed(option)),
        });
        assert_eq!(shown.unwrap_or_default(), step["out"], "{command}");
        compared += 1;
    }
    assert_eq!(compared, 36);
}
