//! Records the command table (`commands-N.txt`) and the descriptions that its test compares it with. Help texts are
//! left out.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Map, Value, json};

use super::messages::{ELECTION, VICTORY, op};
use super::proxy::{Message, number};
use super::update;
use crate::cluster::Cluster;
use crate::outcome::RunOutcome;

const FLAG_MGR: u64 = 8;

pub(super) fn record(cluster: &Cluster, messages: &[Message], workspace: &Path) -> Result<()> {
    let answers = cluster.rados(&[json!({"prefix": "get_command_descriptions"})])?;
    let described: Map<String, Value> =
        serde_json::from_str(&answers[0].2).context("no command descriptions")?;
    // Descriptions lose the order of attributes. The leader sends the monitor's own signatures verbatim.
    let victory = messages
        .iter()
        .find(|message| message.kind == ELECTION && op(ELECTION, &message.segments[0]) == Some(VICTORY));
    let victory = victory.context("no election was recorded")?;
    let mut verbatim =
        signatures(&victory.segments[0]).context("cannot parse the leader's command table")?.into_iter();

    let version = RunOutcome::run(cluster.ceph_root.tool("ceph-mon").arg("--version"), "")?.ok()?;
    let version = version.split(' ').nth(2).context("ceph-mon prints no version")?;
    let mut table = format!(
        "# Command signatures of Ceph {version}: module, permissions, flags, signature. See command/table.rs.\n"
    );
    let mut descriptions = Vec::new();
    for command in described.values() {
        let (words, flags) = (
            command["sig"].as_array().context("no signature")?,
            command["flags"].as_u64().context("no flags")?,
        );
        let signature = match flags & FLAG_MGR {
            0 => verbatim.next().context("the leader's table is shorter than the descriptions")?,
            _ => signature(words),
        };
        writeln!(
            table,
            "{} {} {} {signature}",
            text(&command["module"]),
            text(&command["perm"]),
            flag_names(flags)?
        )?;
        let words: Vec<Value> = words.iter().map(|word| for_pacific(word, &signature)).collect();
        descriptions.push(
            json!({"sig": words, "module": command["module"], "perm": command["perm"], "flags": flags})
                .to_string(),
        );
    }
    ensure!(verbatim.next().is_none(), "the leader's table is longer than the descriptions");
    let (core, release) = (workspace.join("monitor/core"), cluster.ceph_root.release);
    update(&core.join(format!("data/commands-{release}.txt")), &table)?;
    update(
        &core.join(format!("testdata/descriptions-{release}.json")),
        &format!("[\n{}\n]\n", descriptions.join(",\n")),
    )
}

/// Extracts the signatures from an `MMonElection`: fsid, op, epoch, monmap, quorum, features, two unused versions,
/// table.
fn signatures(front: &[u8]) -> Option<Vec<String>> {
    let mut rest = front;
    let mut take = |len: usize| rest.split_off(..len);
    take(24)?;
    let monmap = number(take(4)?);
    take(monmap)?;
    let quorum = number(take(4)?);
    // The last ten bytes are the length of the table and its envelope.
    take(4 * quorum + 24 + 10)?;
    let mut signatures = Vec::new();
    for _ in 0..number(take(2)?) {
        // Signature, help, module, permissions, availability.
        for field in 0..5 {
            let len = number(take(4)?);
            let text = String::from_utf8_lossy(take(len)?);
            if field == 0 {
                signatures.push(text.split_whitespace().collect::<Vec<_>>().join(" "));
            }
        }
    }
    Some(signatures)
}

/// Rebuilds a signature from its description.
fn signature(words: &[Value]) -> String {
    let mut out = Vec::new();
    for word in words {
        let Value::Object(mut attributes) = for_pacific(word, "") else {
            out.push(text(word));
            continue;
        };
        if word["positional"] == false && !out.iter().any(|word| word == "--") {
            out.push("--".into());
        }
        let first = ["name", "type"].map(|key| attributes.shift_remove_entry(key));
        let all = first.into_iter().flatten().chain(attributes);
        out.push(all.map(|(key, value)| format!("{key}={}", text(&value))).collect::<Vec<_>>().join(","));
    }
    out.join(" ")
}

/// Converts a word of a signature to the form that clients before Quincy get: without `positional`, and with each
/// attribute as the signature's text (one of Ceph's has `req=fasle`). If an attribute is repeated, the last value
/// counts.
fn for_pacific(word: &Value, signature: &str) -> Value {
    let Some(attributes) = word.as_object() else { return word.clone() };
    let name = format!("name={}", text(&word["name"]));
    let param = signature.split(' ').find(|param| param.split(',').any(|attribute| attribute == name));
    let required =
        param.and_then(|param| param.rsplit(',').find_map(|attribute| attribute.strip_prefix("req=")));
    let as_text = |key: &str, value: &Value| {
        required.filter(|_| key == "req").map_or_else(|| text(value), str::to_owned)
    };
    let known = attributes.iter().filter(|(key, _)| *key != "positional");
    Value::Object(known.map(|(key, value)| (key.clone(), as_text(key, value).into())).collect())
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn flag_names(flags: u64) -> Result<String> {
    let (mut names, mut rest) = (Vec::new(), flags);
    for (bits, name) in
        [(33, "tell"), (2, "obsolete"), (4, "deprecated"), (FLAG_MGR, "mgr"), (16, "poll"), (32, "hidden")]
    {
        if rest & bits == bits {
            names.push(name);
            rest &= !bits;
        }
    }
    if rest != 0 {
        bail!("unknown command flags {rest:#x}: add them here and in command/table.rs");
    }
    Ok(if names.is_empty() { "-".into() } else { names.join(",") })
}
