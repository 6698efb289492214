//! Samples for the codec tests: one message of each type, operation and version.
//!
//! Messages hold times and random IDs, so no two captures are equal. Existing samples are kept; delete them to get
//! new ones.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::proxy::Message;

pub(super) const ELECTION: u16 = 65;
pub(super) const VICTORY: u8 = 4;
const LOG: u16 = 52;
const PRIORITY_MON: u16 = 196;
const SEGMENTS: [&str; 3] = ["front", "middle", "data"];
/// Marks command descriptions. Ceph's help texts must not be copied into this repository.
const HELP: &[u8] = b"\"help\"";
/// Larger messages are tables with help texts too, and the tests truncate each sample at every byte.
const SIZE_MAX: usize = 8192;

/// Returns the op code, for the message types that have one.
pub(super) fn op(kind: u16, front: &[u8]) -> Option<u8> {
    let at = match kind {
        64 | 69 | 140 | 0x609 => 0,
        66 => 4,
        ELECTION | 67 => 16,
        _ => return None,
    };
    front.get(at).copied()
}

/// Adds a sample of each kind of message that `folder` lacks.
pub(super) fn record(messages: &[Message], folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    let mut known = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "json") {
            let header: Value = serde_json::from_slice(&fs::read(&path)?)?;
            let field =
                |name: &str| header[name].as_u64().with_context(|| format!("{}: no {name}", path.display()));
            let kind = u16::try_from(field("kind")?)?;
            let front = fs::read(path.with_extension("front")).unwrap_or_default();
            known.insert((kind, op(kind, &front), u16::try_from(field("version")?)?));
        }
    }
    let before = known.len();
    for message in messages {
        let Message { tid, kind, priority, version, compat, segments } = message;
        let op = op(*kind, &segments[0]);
        let is_large = segments.iter().map(Vec::len).sum::<usize>() > SIZE_MAX;
        let has_help = segments[2].windows(HELP.len()).any(|window| window == HELP);
        // The tests re-encode each sample, and an OSD's `MLog` has a different priority than a monitor's.
        let is_foreign_log = *kind == LOG && *priority != PRIORITY_MON;
        if is_large || has_help || is_foreign_log || !known.insert((*kind, op, *version)) {
            continue;
        }
        let op = op.map(|op| format!("_op{op}")).unwrap_or_default();
        let mut paths = (0..u32::MAX).map(|number| folder.join(format!("t{kind}{op}_{number}.json")));
        let path = paths.find(|path| !path.exists()).context("no free file name")?;
        let header =
            json!({"tid": tid, "kind": kind, "priority": priority, "version": version, "compat": compat});
        fs::write(&path, header.to_string())?;
        for (name, bytes) in SEGMENTS.iter().zip(segments).filter(|(_, bytes)| !bytes.is_empty()) {
            fs::write(path.with_extension(name), bytes)?;
        }
    }
    println!("{} new kinds of messages beside {before} in {}", known.len() - before, folder.display());
    Ok(())
}
