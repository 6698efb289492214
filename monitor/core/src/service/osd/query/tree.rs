//! `osd tree`: OSDs in the CRUSH hierarchy.

use std::collections::BTreeSet;

use mon_osdmap::crush::{CrushMap, TreeNode};
use mon_osdmap::osd::{FixedWeight, Osd, OsdState};
use mon_osdmap::{OsdId, OsdMap, PoolId};
use mon_types::columns::{Align, TextTable};
use serde_json::{Value, json};

use super::maps::format_ids;
use super::requested_map;
use crate::command::format::text_or_json;
use crate::effect::CommandReply;
use crate::job::Job;
use crate::service::Read;
use crate::service::command::{Command, long_read, read};
use crate::service::request::{Call, Errno, Failure};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    long_read("osd tree", "print OSDs in the CRUSH hierarchy, optionally filtered by state", tree),
    long_read("osd tree-from", "print OSDs in the CRUSH hierarchy under one bucket", tree_from),
    read("osd ls-tree", "list the OSDs under a bucket", ls_tree),
];

/// The state filter that selects the OSDs to show.
#[derive(Default)]
struct StateFilter {
    is_up: Option<bool>,
    is_in: Option<bool>,
    is_destroyed: bool,
}

impl StateFilter {
    fn from_args(call: &Call) -> Result<Self, Failure> {
        let words = call.arguments.texts("states");
        let has = |word: &str| words.contains(&word);
        let refused = |text: &str| Err(Failure::refused(Errno::EINVAL, text));
        if ["up", "down", "destroyed"].iter().filter(|word| has(word)).count() > 1 {
            return refused("can specify only one of 'up', 'down' and 'destroyed'");
        }
        if has("in") && has("out") {
            return refused("cannot specify both 'in' and 'out'");
        }
        let either = |yes: &str, no: &str| if has(yes) { Some(true) } else { has(no).then_some(false) };
        Ok(Self { is_up: either("up", "down"), is_in: either("in", "out"), is_destroyed: has("destroyed") })
    }

    fn matches_all(&self) -> bool {
        self.is_up.is_none() && self.is_in.is_none() && !self.is_destroyed
    }

    fn matches(&self, osd: Option<&Osd>) -> bool {
        // Any one of the states is enough. A CRUSH device without an OSD counts as down and out.
        let osd = osd.filter(|osd| osd.exists());
        self.matches_all()
            || self.is_up == Some(osd.is_some_and(Osd::is_up))
            || self.is_in == Some(osd.is_some_and(Osd::is_in))
            || (self.is_destroyed && osd.is_some_and(|osd| osd.state.contains(OsdState::DESTROYED)))
    }
}

/// Returns the nodes that contain a matching OSD, and the matching strays, which are outside the hierarchy.
fn filter_nodes(map: &OsdMap, from: Option<i32>, wanted: &StateFilter) -> (Vec<TreeNode>, Vec<TreeNode>) {
    let mut nodes = map.crush.tree(from, false);
    let placed: BTreeSet<i32> = nodes.iter().map(|node| node.id).collect();
    if !wanted.matches_all() {
        let is_shown = |item: i32| {
            map.crush.devices_under(item).into_iter().any(|osd| wanted.matches(map.osd(OsdId(osd))))
        };
        nodes.retain(|node| is_shown(node.id));
        nodes.iter_mut().for_each(|node| node.children.retain(|child| is_shown(*child)));
    }
    let strays = map.existing().filter(|(id, osd)| !placed.contains(&id.0) && wanted.matches(Some(osd)));
    let strays =
        strays.map(|(id, _)| TreeNode { id: id.0, parent: None, depth: 0, weight: 0, children: Vec::new() });
    (nodes, strays.collect())
}

fn status(osd: &Osd) -> &'static str {
    match () {
        () if osd.is_up() => "up",
        () if osd.state.contains(OsdState::DESTROYED) => "destroyed",
        () => "down",
    }
}

fn node_json(map: &OsdMap, node: &TreeNode) -> Value {
    let pool_name =
        |pool: i64| map.pool_name(PoolId(pool)).map_or_else(|| pool.to_string(), ToString::to_string);
    let mut out = map.crush.dump_tree_node(node, pool_name);
    if node.id >= 0 {
        let none = Osd::default();
        let osd = map.osd(OsdId(node.id)).unwrap_or(&none);
        let dumped = osd.dump(OsdId(node.id));
        out.insert("exists".into(), u8::from(osd.exists()).into());
        out.insert("status".into(), status(osd).into());
        out.insert("reweight".into(), dumped["weight"].clone());
        out.insert("primary_affinity".into(), dumped["primary_affinity"].clone());
    }
    out.into()
}

const TREE_COLUMNS: [(&str, Align); 7] = [
    ("ID", Align::Right),
    ("CLASS", Align::Right),
    ("WEIGHT", Align::Right),
    ("TYPE NAME", Align::Left),
    ("STATUS", Align::Right),
    ("REWEIGHT", Align::Right),
    ("PRI-AFF", Align::Right),
];

/// Formats a weight with five decimals, or as `0` if it is zero.
pub(in crate::service::osd) fn format_weight(number: f64) -> String {
    if number < 0.000_01 { "0".into() } else { format!("{number:.5}") }
}

/// Formats a node's ID, class and weight.
pub(in crate::service::osd) fn begin_row(crush: &CrushMap, node: &TreeNode) -> [String; 3] {
    let class = crush.class_of(node.id).unwrap_or_default().to_owned();
    [node.id.to_string(), class, format_weight(f64::from(node.weight) / 65536.0)]
}

/// Formats a node's type and name, indented by its depth.
pub(in crate::service::osd) fn label(crush: &CrushMap, node: &TreeNode) -> String {
    let indent = "    ".repeat(node.depth);
    match crush.bucket(node.id) {
        Some(bucket) => {
            let kind = crush.types.get(&bucket.type_id.into()).cloned().unwrap_or_default();
            format!("{indent}{kind} {}", crush.names.get(&node.id).cloned().unwrap_or_default())
        }
        None => format!("{indent}osd.{}", node.id),
    }
}

fn to_text<'a>(map: &OsdMap, nodes: impl Iterator<Item = &'a TreeNode>) -> String {
    let mut table = TextTable::new(&TREE_COLUMNS);
    for node in nodes {
        let crush = &map.crush;
        let mut row = begin_row(crush, node).to_vec();
        row.push(label(crush, node));
        if node.id >= 0 {
            match map.osd(OsdId(node.id)).filter(|osd| osd.exists()) {
                None => row.extend(["DNE".to_owned(), "0".to_owned()]),
                Some(osd) => {
                    let share = |share: FixedWeight| format_weight(share.to_f64());
                    row.extend([status(osd).into(), share(osd.weight), share(osd.primary_affinity)]);
                }
            }
        }
        table.row(row);
    }
    table.to_text()
}

fn tree(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let map = requested_map(read, call)?;
    let wanted = StateFilter::from_args(call)?;
    let format = call.arguments.format();
    Ok(Job::reply(move || {
        let (nodes, strays) = filter_nodes(&map, None, &wanted);
        let all = |nodes: &[TreeNode]| -> Value { nodes.iter().map(|node| node_json(&map, node)).collect() };
        let text = || to_text(&map, nodes.iter().chain(&strays));
        let json = || json!({ "nodes": all(&nodes), "stray": all(&strays) });
        CommandReply::output(text_or_json(format, text, json))
    }))
}

fn tree_from(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let map = requested_map(read, call)?;
    let name = call.arguments.text("bucket").unwrap_or_default();
    let missing = || Failure::refused(Errno::ENOENT, format!("bucket '{name}' does not exist"));
    let id = map.crush.item_named(name).ok_or_else(missing)?;
    if id >= 0 {
        return Err(Failure::refused(Errno::EINVAL, format!("\"{name}\" is not a bucket")));
    }
    let wanted = StateFilter::from_args(call)?;
    let format = call.arguments.format();
    Ok(Job::reply(move || {
        let (nodes, _) = filter_nodes(&map, Some(id), &wanted);
        let json = || json!({ "nodes": nodes.iter().map(|node| node_json(&map, node)).collect::<Value>() });
        CommandReply::output(text_or_json(format, || to_text(&map, nodes.iter()), json))
    }))
}

fn ls_tree(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = requested_map(read, call)?;
    let name = call.arguments.text("name").unwrap_or_default();
    let missing = || Failure::refused(Errno::ENOENT, format!("\"{name}\" does not exist"));
    let id = map.crush.item_named(name).ok_or_else(missing)?;
    let under = map.crush.devices_under(id).into_iter().map(OsdId).filter(|id| map.exists(*id));
    Ok(CommandReply::output(format_ids(call, &under.collect::<Vec<_>>())))
}
