//! Commands that print the CRUSH map and its hierarchy.

use mon_osdmap::crush::{DEFAULT_CHOOSE_ARGS, TreeNode};
use mon_osdmap::{OsdMap, PoolId};
use mon_types::columns::{Align, TextTable};
use serde_json::{Value, json};

use super::always_json;
use crate::command::format::text_or_json;
use crate::effect::CommandReply;
use crate::job::Job;
use crate::service::Read;
use crate::service::command::{Command, long_read, read};
use crate::service::osd::query::{begin_row, format_weight, label};
use crate::service::request::{Call, Errno, Failure};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    long_read("osd crush dump", "print the CRUSH map", |read, call| {
        let (crush, release, call) = (read.maps.osd.map.crush.clone(), read.identity.release, call.clone());
        Ok(Job::reply(move || CommandReply::output(always_json(&call, &crush.dump(release)))))
    }),
    long_read(
        "osd crush tree",
        "print the CRUSH hierarchy, optionally with the shadow trees of device classes",
        tree,
    ),
    read("osd crush ls", "list the children of a CRUSH bucket", ls),
];

fn tree(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let map = read.maps.osd.map.clone();
    let shadows = call.arguments.switch("show_shadow") || call.arguments.switch("shadow");
    let format = call.arguments.format();
    Ok(Job::reply(move || {
        let crush = &map.crush;
        let pool_name =
            |pool: i64| map.pool_name(PoolId(pool)).map_or_else(|| pool.to_string(), ToString::to_string);
        let nodes = crush.tree(None, shadows);
        let text = || to_text(&map, &nodes);
        let json = || {
            let shown = |node| Value::Object(crush.dump_tree_node(node, pool_name));
            let stray = |id| TreeNode { id, parent: None, depth: 0, weight: 0, children: Vec::new() };
            let strays: Vec<_> = crush.strays(&nodes).into_iter().map(stray).collect();
            json!({
                "nodes": nodes.iter().map(shown).collect::<Value>(),
                "stray": strays.iter().map(shown).collect::<Value>(),
            })
        };
        CommandReply::output(text_or_json(format, text, json))
    }))
}

/// Formats the tree with one line per node and one column per weight-set.
fn to_text(map: &OsdMap, nodes: &[TreeNode]) -> String {
    let crush = &map.crush;
    let pool_name =
        |pool: i64| map.pool_name(PoolId(pool)).map_or_else(|| pool.to_string(), ToString::to_string);
    let sets: Vec<String> = crush
        .choose_args
        .keys()
        .map(|pool| if *pool == DEFAULT_CHOOSE_ARGS { "(compat)".into() } else { pool_name(*pool) })
        .collect();
    let mut columns = vec![("ID", Align::Right), ("CLASS", Align::Right), ("WEIGHT", Align::Right)];
    columns.extend(sets.iter().map(|set| (set.as_str(), Align::Right)));
    columns.push(("TYPE NAME", Align::Left));
    let mut table = TextTable::new(&columns);
    for node in nodes {
        let mut row = begin_row(crush, node).to_vec();
        let dumped = crush.dump_tree_node(node, pool_name);
        // If the weights differ by position, the first is shown.
        let first = |set: &String| dumped.get("pool_weights")?.get(set)?.get(0)?.as_f64();
        row.extend(sets.iter().map(|set| first(set).map(format_weight).unwrap_or_default()));
        row.push(label(crush, node));
        table.row(row);
    }
    table.to_text()
}

fn ls(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let crush = &read.maps.osd.map.crush;
    let name = call.arguments.text("node").unwrap_or_default();
    let missing = || Failure::refused(Errno::ENOENT, format!("node '{name}' does not exist"));
    let id = crush.item_named(name).ok_or_else(missing)?;
    let items = crush.bucket(id).map_or_else(|| vec![id], |bucket| bucket.items.clone());
    let names: Vec<String> = items.iter().filter_map(|item| crush.names.get(item).cloned()).collect();
    let text = || names.iter().map(|name| format!("{name}\n")).collect();
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || json!(names))))
}
