//! Replays commands captured from ceph-mon against this library. The store, the history and the output must match
//! byte for byte.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_options::{
    ChangeSet, Code, Database, Entity, PREFIX, Pending, Refused, Schema, assimilate, entity, history_prefix,
    no_such_version, option_name, parse_conf, rm, set, show,
};
use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::{Value, json};

const FSID: &str = "11111111-2222-3333-4444-5555555555aa";
const MONITOR: &str = "[v2:127.0.77.1:17300/0,v1:127.0.77.1:17301/0]";
const CRUSH_TYPES: [&str; 12] =
    ["osd", "host", "chassis", "rack", "row", "pdu", "pod", "room", "datacenter", "zone", "region", "root"];

/// The minimal monitor state that these commands need.
struct Monitor {
    options: Schema,
    keys: BTreeMap<String, Bytes>,
    database: Database,
    version: u64,
}

type Answer = Result<String, (i32, String, String)>;

fn refused(refused: &Refused) -> (i32, String, String) {
    (code(refused.code), refused.message.clone(), String::new())
}

fn code(code: Code) -> i32 {
    match code {
        Code::Invalid => -22,
        Code::OutOfRange => -34,
        Code::NotFound => -2,
    }
}

impl Monitor {
    fn new(release: Release) -> Self {
        let options = Schema::new(release);
        Self { options, keys: BTreeMap::new(), database: Database::default(), version: 1 }
    }

    fn commit(&mut self, pending: &Pending) {
        if pending.is_empty() {
            return;
        }
        self.version += 1;
        let now = UTime { sec: 1_800_000_000, nsec: 0 };
        for (key, value) in pending.operations(&self.database, Version(self.version), now) {
            match value {
                Some(value) => drop(self.keys.insert(key, value)),
                None => drop(self.keys.remove(&key)),
            }
        }
        let stored = self.keys.iter().filter_map(|(key, value)| {
            Some((key.strip_prefix(PREFIX)?.to_owned(), String::from_utf8_lossy(value).into_owned()))
        });
        self.database = Database::load(stored.collect(), &self.options);
        assert!(self.database.repairs().is_empty());
    }

    fn change_set(&self, version: u64) -> ChangeSet {
        let prefix = history_prefix(Version(version));
        let keys = self.keys.iter().filter(|(key, _)| key.starts_with(&prefix));
        ChangeSet::read(Version(version), keys.map(|(key, value)| (key.as_str(), value.as_ref())))
    }

    fn answer(&mut self, command: &Value, input: &str) -> Answer {
        let text = |name: &str| command[name].as_str().unwrap_or_default();
        let is_json = command["format"] == "json";
        let either = |text: String, value: Value| if is_json { value.to_string() } else { text };
        let stamp = |time: UTime| if time.is_zero() { "0.000000" } else { "<time>" }.to_owned();
        let mut pending = Pending::default();
        match text("prefix") {
            "config set" => {
                let force = command["force"] == true;
                let change = set(&self.options, text("who"), text("name"), text("value"), force);
                let (key, value) = change.map_err(|error| refused(&error))?;
                pending.put(&self.database, &key, Some(value));
            }
            "config rm" => {
                let key = rm(&self.options, text("who"), text("name")).map_err(|error| refused(&error))?;
                pending.put(&self.database, &key, None);
            }
            "config reset" => {
                let to = command["num"].as_u64().filter(|to| *to <= self.version);
                let to = to.ok_or_else(|| refused(&no_such_version()))?;
                let undone: Vec<_> =
                    (to + 1..=self.version).rev().map(|version| self.change_set(version)).collect();
                pending.reset(&self.database, &undone, Version(to));
            }
            "config assimilate-conf" => {
                let conf =
                    parse_conf(input.as_bytes()).map_err(|error| (-22, error.to_string(), String::new()))?;
                let done = assimilate(&mut pending, &self.database, &self.options, &conf);
                self.commit(&pending);
                return match done.refused {
                    Some(error) => Err((code(error), String::new(), done.leftover)),
                    None => Ok(done.leftover),
                };
            }
            "config dump" => {
                let (database, options) = (&self.database, &self.options);
                return Ok(either(show::dump_text(database, options), show::dump_json(database, options)));
            }
            "config get" => return self.get(text("who"), command["key"].as_str(), is_json),
            "config log" => {
                let count = command["num"].as_i64().unwrap_or(10);
                let count = u64::try_from(count).unwrap_or(u64::MAX).min(self.version);
                let versions = (self.version - count + 1..=self.version).rev();
                let sets: Vec<_> = versions.map(|version| self.change_set(version)).collect();
                return Ok(either(show::log_text(&sets, stamp), show::log_json(&sets, stamp)));
            }
            "config generate-minimal-conf" => {
                let monitors: [AddrVec; 1] = [MONITOR.parse().unwrap()];
                return Ok(show::minimal_conf(&self.database, &self.options, FSID, &monitors));
            }
            "config-key dump" => {
                let keys = self.keys.iter().filter(|(key, _)| key.starts_with(text("key")));
                let shown = keys.map(|(key, value)| (key.clone(), String::from_utf8_lossy(value).into()));
                return Ok(Value::Object(shown.collect()).to_string());
            }
            other => panic!("{other}"),
        }
        self.commit(&pending);
        Ok(String::new())
    }

    fn get(&self, who: &str, key: Option<&str>, is_json: bool) -> Answer {
        let name = entity(who).map_err(|error| refused(&error))?.to_string();
        let types = CRUSH_TYPES.into_iter().enumerate();
        let crush_types =
            types.map(|(number, name)| (i32::try_from(number).unwrap(), name.to_owned())).collect();
        let location = match who {
            "osd.0" => {
                [("host", "h1"), ("root", "default")].map(|(kind, name)| (kind.into(), name.into())).into()
            }
            _ => BTreeMap::new(),
        };
        let device_class = if ["osd", "osd.0"].contains(&who) { "ssd" } else { "" };
        let entity = Entity { name: &name, location: &location, device_class, crush_types: &crush_types };
        let (database, options) = (&self.database, &self.options);
        match key.map(option_name).as_deref() {
            Some("fsid") => Ok(format!("{FSID}\n")),
            Some(key) => show::get_one(database, options, &entity, key).map_err(|error| refused(&error)),
            None if is_json => Ok(show::get_json(database, options, &entity).to_string()),
            None => Ok(show::get_text(database, options, &entity)),
        }
    }
}

fn replay(release: Release, steps: &str) {
    let mut monitor = Monitor::new(release);
    for (number, line) in steps.lines().enumerate() {
        let step: Value = serde_json::from_str(line).unwrap();
        let command = &step["cmd"];
        if command["prefix"] == "config help" {
            continue;
        }
        let answer = monitor.answer(command, step["inp"].as_str().unwrap_or_default());
        let (code, status, output) = answer.map_or_else(|error| error, |output| (0, String::new(), output));
        let mut expected = step["out"].as_str().unwrap().to_owned();
        if command["prefix"] == "config-key dump" {
            expected = serde_json::from_str::<Value>(&expected).unwrap().to_string();
        }
        let wanted = (json!(step["rc"]), step["st"].as_str().unwrap_or_default(), expected);
        assert_eq!((json!(code), status.as_str(), output), wanted, "step {number}: {command}");
    }
}

#[test]
fn replies_match_ceph_mon_16() {
    replay(Release::Pacific, include_str!("../testdata/commands-16.jsonl"));
}
