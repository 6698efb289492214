//! Checks `data/conformance.tsv` against the code, and docs/reference/differences.md against it.
//! `MON_UPDATE_DOCS=1` rewrites the generated part of that page.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::{Path, PathBuf};

use mon_core::command::table::{Flags, Table};
use mon_core::inventory;
use mon_types::features::MonFeatures;
use mon_types::message::Message;
use mon_types::release::Release;

const KINDS: [(&str, &str); 4] = [
    ("message", "Messages"),
    ("subscription", "Subscriptions"),
    ("admin", "Admin socket commands"),
    ("health", "Health checks"),
];

/// Ceph's messages that a monitor sends and never acts on.
const SENT_ONLY: &str = "MAuthReply MCommandReply MConfig MFSMap MFSMapUser MGetPoolStatsReply MKVData MMDSMap MMgrCommand \
    MMgrDigest MMgrMap MMgrOpen MMgrReport MMgrUpdate MMonCommandAck MMonGetPurgedSnapsReply MMonGetVersionReply MMonMap \
    MMonSubscribeAck MNVMeofGwMap MOSDMap MOSDPGCreate2 MPoolOpReply MServiceMap MStatfsReply";

/// The releases that the table describes.
const RELEASES: [Release; 3] = [Release::Pacific, Release::Reef, Release::Tentacle];

struct Row {
    kind: &'static str,
    name: &'static str,
    releases: &'static str,
    state: &'static str,
    note: &'static str,
}

fn table() -> Vec<Row> {
    let lines = include_str!("../data/conformance.tsv").lines().filter(|line| !line.starts_with('#'));
    let row = |line: &'static str| match line.split('\t').collect::<Vec<_>>()[..] {
        [kind, name, releases, state @ ("same" | "implemented")] => {
            Row { kind, name, releases, state, note: "" }
        }
        [kind, name, releases, state @ ("differs" | "unsupported" | "n/a" | "own"), note] => {
            Row { kind, name, releases, state, note }
        }
        _ => panic!("invalid row; every state but same and implemented needs a note: {line}"),
    };
    lines.map(row).collect()
}

#[track_caller]
fn check<T: Into<String>>(kind: &str, in_code: impl IntoIterator<Item = T>) {
    let in_code: BTreeSet<String> = in_code.into_iter().map(Into::into).collect();
    let present =
        table().into_iter().filter(|row| row.kind == kind && !matches!(row.state, "unsupported" | "n/a"));
    let listed: BTreeSet<String> = present.map(|row| row.name.into()).collect();
    let (unlisted, missing): (Vec<_>, Vec<_>) =
        (in_code.difference(&listed).collect(), listed.difference(&in_code).collect());
    assert!(
        unlisted.is_empty(),
        "update monitor/core/data/conformance.tsv: the code has the {kind} {unlisted:?}"
    );
    assert!(
        missing.is_empty(),
        "monitor/core/data/conformance.tsv has the {kind} {missing:?}, but the code does not"
    );
}

/// Returns the release column for the releases that satisfy `has`.
fn release_column(has: impl Fn(Release) -> bool) -> String {
    let numbers: Vec<String> = RELEASES
        .into_iter()
        .filter(|release| has(*release))
        .map(|release| release.number().0.to_string())
        .collect();
    match numbers.len() {
        0 => "-".to_owned(),
        count if count == RELEASES.len() => "all".to_owned(),
        _ => numbers.join(","),
    }
}

fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}

/// Returns the source code in a directory, without tests.
fn source(directory: &Path) -> String {
    let mut all = String::new();
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.file_stem().unwrap() == "tests" {
            continue;
        }
        match path.is_dir() {
            true => all += &source(&path),
            false => {
                all +=
                    std::fs::read_to_string(&path).unwrap().split("#[cfg(test)]\nmod tests {").next().unwrap()
            }
        }
    }
    all
}

#[test]
fn rows_are_sorted_and_unique() {
    let place = |row: &Row| (KINDS.iter().position(|(kind, _)| *kind == row.kind).unwrap(), row.name);
    for pair in table().windows(2) {
        assert!(place(&pair[0]) < place(&pair[1]), "{} is out of order", pair[1].name);
    }
}

#[test]
fn release_columns_are_well_formed() {
    for row in table() {
        let is_listed = |release: Release| {
            row.releases == "all" || row.releases.contains(&release.number().0.to_string())
        };
        assert_eq!(row.releases, release_column(is_listed), "{}", row.name);
        assert_eq!(row.releases == "-", row.state == "own", "{}", row.name);
    }
}

#[test]
fn messages() {
    let code = source(&path("src"));
    let rows: BTreeSet<_> = inventory::service_messages().collect();
    let sent_only: BTreeSet<_> = SENT_ONLY.split(' ').collect();
    let mut handled = Vec::new();
    for (variant, name, _) in Message::TYPES
        .iter()
        .filter(|(.., number)| *number < mon_types::message::RawMessage::FIRST_PRIVATE_KIND)
    {
        if sent_only.contains(name) {
            assert!(!rows.contains(variant), "{name} has a handler");
        } else {
            // Sessions and the consensus match on their messages themselves.
            assert!(
                rows.contains(variant) || code.contains(&format!("Message::{variant}(")),
                "{name} has no handler"
            );
            handled.push(*name);
        }
    }
    check("message", handled);
}

#[test]
fn subscriptions() {
    check("subscription", inventory::subscriptions());
}

#[test]
fn admin_socket_commands() {
    check("admin", inventory::admin_commands());
}

/// The command tables, recorded from ceph-mon, have the `tell` commands that only monitors serve.
#[test]
fn releases_of_admin_socket_commands() {
    let rows = table();
    let mut listed = 0;
    for row in rows.iter().filter(|row| row.kind == "admin") {
        let column = release_column(|release| {
            Table::for_release(release)
                .find(row.name)
                .is_some_and(|command| command.flags.contains(Flags::TELL))
        });
        if column != "-" {
            assert_eq!(row.releases, column, "{}", row.name);
            listed += 1;
        }
    }
    let newest = Table::for_release(Release::Tentacle).commands();
    let expected = newest.iter().filter(|command| command.flags.contains(Flags::TELL)).count();
    assert_eq!(listed, expected, "a tell command has no row");
}

#[test]
fn releases_of_health_checks() {
    for row in table()
        .iter()
        .filter(|row| row.kind == "health" && matches!(row.state, "same" | "differs" | "implemented"))
    {
        // These checks came with the key type `aes256k`.
        let is_of_key_types = row.name == "AUTH_EMERGENCY_CIPHERS_SET"
            || (row.name.starts_with("AUTH_INSECURE_") && !row.name.contains("GLOBAL_ID"));
        let column = release_column(|release| {
            let has_key_types = MonFeatures::all(release).contains(MonFeatures::CEPHX_AUTH_AES256K);
            inventory::has_health_check(release, row.name) && (has_key_types || !is_of_key_types)
        });
        assert_eq!(row.releases, column, "{}", row.name);
    }
}

/// A check's code is a string literal in capitals with an underscore. The services' only other such literals are states of gateways.
#[test]
fn health_checks() {
    let code = source(&path("src/service"));
    let is_code = |text: &&str| {
        text.contains('_')
            && text.starts_with(|first: char| first.is_ascii_uppercase())
            && text.chars().all(|letter| matches!(letter, 'A'..='Z' | '0'..='9' | '_' | '{' | '}'))
            && !text.starts_with("HEALTH_")
            && !["OWNER_FAILBACK_PREPARED", "WAIT_BLOCKLIST_CMPL", "WAIT_FAILBACK_PREPARED"].contains(text)
    };
    // The daemon raises checks too, but also names environment variables that way.
    let (daemon, rows) = (source(&path("../daemon/src")), table());
    let is_listed =
        |text: &&str| rows.iter().any(|row| row.kind == "health" && row.state == "own" && row.name == *text);
    check("health", code.split('"').filter(is_code).chain(daemon.split('"').filter(is_listed)));
}

#[test]
fn the_page_of_differences_is_current() {
    const START: &str = "<!-- generated: start -->\n";
    const END: &str = "<!-- generated: end -->\n";
    let page = path("../../docs/reference/differences.md");
    let text = std::fs::read_to_string(&page).unwrap();
    let (head, rest) = text.split_once(START).unwrap();
    let (current, tail) = rest.split_once(END).unwrap();
    let generated = differences();
    if std::env::var_os("MON_UPDATE_DOCS").is_some() {
        std::fs::write(&page, format!("{head}{START}{generated}{END}{tail}")).unwrap();
    } else {
        assert!(
            current == generated,
            "docs/reference/differences.md is out of date: run this test with MON_UPDATE_DOCS=1"
        );
    }
}

/// Names by state and note.
type Section = BTreeMap<(&'static str, &'static str), BTreeSet<&'static str>>;

fn differences() -> String {
    let mut out = String::new();
    // Messages and subscriptions concern only developers, who read the table itself.
    for (kind, title) in &KINDS[2..] {
        let mut section = Section::new();
        for row in table().iter().filter(|row| row.kind == *kind && !row.note.is_empty()) {
            section.entry((row.state, row.note)).or_default().insert(row.name);
        }
        write_section(&mut out, title, &section);
    }
    out
}

fn write_section(out: &mut String, title: &str, section: &Section) {
    writeln!(out, "### {title}\n| name | with moncluster |\n|---|---|").unwrap();
    for ((state, note), names) in section {
        let names: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
        let state = match *state {
            "own" => " (added)",
            "n/a" => " (not applicable)",
            _ => "",
        };
        writeln!(out, "| {}{state} | {note} |", names.join(", ")).unwrap();
    }
    out.push('\n');
}

/// Handlers read arguments by name, so a misspelt one would silently be absent.
#[test]
fn every_argument_that_the_code_reads_is_in_a_signature() {
    let tables = [Release::Pacific, Release::Quincy, Release::Reef, Release::Squid, Release::Tentacle]
        .map(Table::for_release);
    let commands = tables.iter().flat_map(|table| table.commands());
    let known: BTreeSet<&str> = commands
        .flat_map(|it| it.signature.params.iter().chain(&it.hidden.params))
        .map(|it| it.name.as_str())
        .collect();
    let (mut read, mut paths) = (BTreeSet::new(), vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("src")]);
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(std::fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        let source = std::fs::read_to_string(path).unwrap();
        let code: String =
            source.split("#[cfg(test)]\nmod tests {").next().unwrap().split_whitespace().collect();
        for getter in ["has", "text", "texts", "int", "ints", "float", "floats", "switch"] {
            let calls =
                code.split(&format!("arguments.{getter}(\"")).skip(1).map(str::to_owned).collect::<Vec<_>>();
            read.extend(calls.iter().map(|rest| rest.split('"').next().unwrap().to_owned()));
        }
    }
    assert!(read.len() > 80, "the search has found only {read:?}");
    read.retain(|name| !known.contains(name.as_str()));
    assert_eq!(read, BTreeSet::new());
}
