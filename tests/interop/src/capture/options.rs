//! Records the option table (`options.txt`) and the order of `config ls` (`order.txt`). Each file holds all
//! releases: the recorded one is replaced and merged with the others.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::update;
use crate::cluster::Cluster;
use crate::outcome::RunOutcome;

/// By option and release, the cells of its line after the releases.
type Table = BTreeMap<String, BTreeMap<u8, String>>;
/// By release, the names that `config ls` prints.
type Orders = BTreeMap<u8, Vec<String>>;

pub(super) fn record(cluster: &Cluster, workspace: &Path) -> Result<()> {
    let [table_path, order_path] =
        ["options", "order"].map(|name| workspace.join(format!("monitor/options/data/{name}.txt")));
    let read =
        |path: &Path| fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()));
    let (table_text, order_text) = (read(&table_path)?, read(&order_path)?);
    let mut table = parse_table(&table_text)?;
    let mut orders = parse_orders(&order_text, &table)?;

    let release = cluster.ceph_root.release;
    let listed: Vec<String> =
        cluster.rados(&[json!({"prefix": "config ls"})])?[0].2.lines().map(Into::into).collect();
    // The log levels are options too, but not listed.
    let shown =
        RunOutcome::run(cluster.ceph_root.tool("ceph-conf").args(["-c", "/dev/null", "--show-config"]), "")?
            .ok()?;
    let levels =
        shown.lines().filter_map(|line| line.split(' ').next()).filter(|name| name.starts_with("debug_"));
    let names: BTreeSet<&str> = listed.iter().map(String::as_str).chain(levels).collect();
    let questions: Vec<Value> =
        names.iter().map(|name| json!({"prefix": "config help", "key": name, "format": "json"})).collect();
    let mut recorded = BTreeMap::new();
    for (name, (code, message, help)) in names.iter().zip(cluster.rados(&questions)?) {
        ensure!(code == 0, "config help {name}: {message}");
        recorded.insert(*name, cells(&serde_json::from_str(&help)?) + &description(&table, name, release));
    }
    table.values_mut().for_each(|forms| drop(forms.remove(&release)));
    for (name, cells) in recorded {
        table.entry(name.to_owned()).or_default().insert(release, cells);
    }
    orders.insert(release, listed);
    update(&table_path, &(comments(&table_text) + &render_table(&table, orders.len())))?;
    update(&order_path, &(comments(&order_text) + &render_orders(&orders, &table)))
}

/// Formats a `config help` reply as table cells.
fn cells(help: &Value) -> String {
    let mut out = ["type", "level", "default"].map(|key| cell(&help[key])).join("\t");
    let optional = ["daemon_default", "min", "max", "enum_values", "flags", "services", "see_also", "tags"];
    for (key, value) in
        optional.map(|key| (key, cell(&help[key]))).into_iter().filter(|(_, value)| !value.is_empty())
    {
        let _ = write!(out, "\t{}={value}", key.trim_end_matches("_default").trim_end_matches("_values"));
    }
    out
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(cell).collect::<Vec<_>>().join(","),
        // ceph-mon prints 0.85 as 0.84999999999999998.
        Value::Number(number) if number.is_f64() => {
            let rounded = format!("{:.14e}", number.as_f64().unwrap_or_default());
            rounded.parse::<f64>().unwrap_or_default().to_string()
        }
        Value::Number(_) | Value::Bool(_) | Value::Object(_) => value.to_string(),
    }
}

/// Returns moncluster's description of an option as a cell: that of the release, or else that of the newest one.
fn description(table: &Table, name: &str, release: u8) -> String {
    let cells = table.get(name).and_then(|forms| forms.get(&release).or_else(|| forms.values().next_back()));
    cells.and_then(|cells| Some(cells[cells.find("\tdesc=")?..].to_owned())).unwrap_or_default()
}

fn comments(text: &str) -> String {
    text.split_inclusive('\n').filter(|line| line.starts_with('#')).collect()
}

fn parse_releases(list: &str) -> Result<BTreeSet<u8>> {
    let releases = list.split(',').filter(|release| !release.is_empty());
    releases.map(|release| release.parse().with_context(|| format!("invalid releases '{list}'"))).collect()
}

fn parse_table(text: &str) -> Result<Table> {
    let mut rows = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let cells = line.split_once('\t').and_then(|(name, rest)| Some((name, rest.split_once('\t')?)));
        let (name, (releases, cells)) = cells.with_context(|| format!("invalid line '{line}'"))?;
        rows.push((name, parse_releases(releases)?, cells));
    }
    let all: BTreeSet<u8> = rows.iter().flat_map(|(_, releases, _)| releases).copied().collect();
    let mut table = Table::new();
    for (name, releases, cells) in &rows {
        let releases = if releases.is_empty() { &all } else { releases };
        table
            .entry((*name).to_owned())
            .or_default()
            .extend(releases.iter().map(|release| (*release, (*cells).to_owned())));
    }
    Ok(table)
}

fn render_table(table: &Table, release_count: usize) -> String {
    let mut out = String::new();
    for (name, forms) in table {
        let mut rows: Vec<(&String, Vec<u8>)> = Vec::new();
        for (release, cells) in forms {
            match rows.iter_mut().find(|(same, _)| *same == cells) {
                Some((_, releases)) => releases.push(*release),
                None => rows.push((cells, vec![*release])),
            }
        }
        for (cells, releases) in rows {
            let releases = if releases.len() == release_count { String::new() } else { list(&releases) };
            let _ = writeln!(out, "{name}\t{releases}\t{cells}");
        }
    }
    out
}

fn parse_orders(text: &str, table: &Table) -> Result<Orders> {
    let mut orders = Orders::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, releases) = match line.split_once('\t') {
            Some((name, releases)) => (name, parse_releases(releases)?),
            None => (
                line,
                table.get(line).with_context(|| format!("unknown option {line}"))?.keys().copied().collect(),
            ),
        };
        releases.into_iter().for_each(|release| orders.entry(release).or_default().push(name.to_owned()));
    }
    Ok(orders)
}

/// Renders one list that contains the order of each release. A name that moved between releases appears more than
/// once.
fn render_orders(orders: &Orders, table: &Table) -> String {
    let mut merged = Vec::new();
    for (release, names) in orders {
        merged = merge(merged, *release, names);
    }
    let line = |(name, releases): (&str, Vec<u8>)| match table
        .get(name)
        .is_some_and(|forms| forms.keys().eq(&releases))
    {
        true => format!("{name}\n"),
        false => format!("{name}\t{}\n", list(&releases)),
    };
    merged.into_iter().map(line).collect()
}

/// Merges a release's order into the list, sharing the entries of a longest common subsequence.
fn merge<'a>(old: Vec<(&'a str, Vec<u8>)>, release: u8, new: &'a [String]) -> Vec<(&'a str, Vec<u8>)> {
    let mut common = vec![vec![0u16; new.len() + 1]; old.len() + 1];
    for (i, (name, _)) in old.iter().enumerate().rev() {
        for (j, other) in new.iter().enumerate().rev() {
            common[i][j] =
                if name == other { common[i + 1][j + 1] + 1 } else { common[i + 1][j].max(common[i][j + 1]) };
        }
    }
    let (mut merged, mut j) = (Vec::new(), 0);
    for (i, (name, mut releases)) in old.into_iter().enumerate() {
        while j < new.len() && new[j] != name && common[i][j + 1] > common[i + 1][j] {
            merged.push((new[j].as_str(), vec![release]));
            j += 1;
        }
        if new.get(j).is_some_and(|other| other == name) {
            releases.push(release);
            j += 1;
        }
        merged.push((name, releases));
    }
    merged.extend(new[j..].iter().map(|name| (name.as_str(), vec![release])));
    merged
}

fn list(releases: &[u8]) -> String {
    releases.iter().map(u8::to_string).collect::<Vec<_>>().join(",")
}
