//! One step of a run, and its file format: one JSON object per line.

use std::fmt;

use anyhow::{Context, Result};
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The user with all caps. The others are in [`USERS`].
pub(super) const ADMIN: &str = "admin";

/// Client IDs with their `mon` and `osd` caps.
pub(super) const USERS: [(&str, &str, &str); 10] = [
    ("reader", "allow r", "allow r"),
    ("writer", "allow rw", "allow rwx"),
    ("rbd", "profile rbd", "profile rbd pool=p0"),
    ("tenant", "allow r", "allow rw namespace=x, allow rwx pool p1"),
    ("bootstrap", "allow profile bootstrap-osd", "allow r"),
    ("files", "allow rw fsname=f0", "allow rw tag cephfs data=f0"),
    ("roles", "profile role-definer", "allow r"),
    ("operator", "profile read-write", "allow r"),
    ("manager", "profile mgr", "allow *"),
    ("crash", "profile crash", "allow r"),
];

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub(super) enum Step {
    /// `rados_mon_command`.
    Command {
        command: Value,
        #[serde(default = "admin", skip_serializing_if = "is_admin")]
        user: String,
        /// The input, as from `-i`. Characters stand for bytes (Latin-1).
        #[serde(default, skip_serializing_if = "String::is_empty")]
        input: String,
    },
    /// A librados or libcephfs call: an entry of `CALLS` in `client/main.py`.
    Call {
        call: String,
        args: Vec<Value>,
        #[serde(default = "admin", skip_serializing_if = "is_admin")]
        user: String,
    },
    /// An event for a daemon, such as `osd.1` or `mon.a`.
    Event {
        event: Event,
        #[serde(default, skip_serializing_if = "String::is_empty")]
        daemon: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Event {
    /// SIGTERM.
    Stop,
    Start,
    /// SIGKILL, then a start.
    Restart,
    /// SIGKILL.
    Kill,
    /// SIGSTOP for an OSD, which continues once it is marked down.
    Pause,
    /// A new daemon with the name of one that does not run. An OSD is empty.
    Recreate,
    /// SIGSTOP for all daemons whose names start with the given text, for the rest of the run.
    Freeze,
    /// With `--batched`, sends the writes since the last flush to the third cluster at once.
    Flush,
}

fn admin() -> String {
    ADMIN.to_owned()
}

fn is_admin(user: &str) -> bool {
    user == ADMIN
}

impl Step {
    /// Creates a command step for the admin user.
    pub(super) fn command(command: Value) -> Self {
        Self::Command { command, user: admin(), input: String::new() }
    }

    /// Creates a call step for the admin user.
    pub(super) fn call(call: &str, args: Vec<Value>) -> Self {
        Self::Call { call: call.to_owned(), args, user: admin() }
    }

    /// Creates the step that ends a batch.
    pub(super) fn flush() -> Self {
        Self::Event { event: Event::Flush, daemon: String::new() }
    }

    /// Creates a step that restarts one of these monitors.
    pub(super) fn restart_monitor(rng: &mut ChaCha8Rng, mons: &[&str]) -> Self {
        Self::Event { event: Event::Restart, daemon: format!("mon.{}", mons.choose(rng).unwrap_or(&"a")) }
    }

    /// Returns the command's prefix, or the name of the call or event.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Command { command, .. } => command["prefix"].as_str().unwrap_or_default().to_owned(),
            Self::Call { call, .. } => format!("{call}()"),
            Self::Event { event, .. } => format!("{event:?}"),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

/// Reads steps. Empty lines and those that start with `#` are skipped.
pub(super) fn parse(text: &str) -> Result<Vec<Step>> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| serde_json::from_str(line).with_context(|| format!("not a step: {line}"))).collect()
}

pub(super) fn print(steps: &[Step]) -> String {
    steps.iter().map(|step| format!("{step}\n")).collect()
}
