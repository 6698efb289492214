//! Episodes on what librados clients need from a monitor besides commands. A call that starts a client also shuts it down.

use serde_json::{Value, json};

use super::{Episode, call};
use crate::differ::step::Step;

pub(super) const EPISODES: &[Episode] = &[
    // librbd blocklists the previous owner of an image's lock.
    |_| vec![call_as("rbd", "fences_client", Vec::new())],
    |draw| rbd_snapshot(draw.name),
    |draw| vec![call("revoke_caps", &[draw.name])],
    |draw| vec![call("lists_service", &[draw.name])],
    |draw| vec![call("follows_log", &[draw.name])],
    |draw| vec![call("audit_denial", &[draw.name])],
    |draw| usage(draw.name),
];

fn call_as(user: &str, name: &str, args: Vec<Value>) -> Step {
    Step::Call { call: name.to_owned(), args, user: user.to_owned() }
}

fn rbd_snapshot(pool: &str) -> Vec<Step> {
    vec![
        call("create_pool", &[pool]),
        call("keeps_rbd_snapshot", &[pool]),
        call("purges_snaps", &[]),
        call("delete_pool", &[pool]),
    ]
}

fn usage(pool: &str) -> Vec<Step> {
    vec![
        call("create_pool", &[pool]),
        call("write", &[pool, "object", "data"]),
        call_as("reader", "reports_usage", vec![json!(pool)]),
        call("delete_pool", &[pool]),
    ]
}
