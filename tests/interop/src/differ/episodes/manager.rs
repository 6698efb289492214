//! Episodes on manager failover, and on modules that use the monitor. Each starts and ends with `mgr.x` as the only
//! manager.

use serde_json::json;

use super::{Episode, call, event, has_check, relayed};
use crate::differ::step::{Event, Step};

pub(super) const EPISODES: &[Episode] = &[
    |_| restart(),
    |_| failover(),
    |_| module_toggled(),
    |draw| crash_report(draw.name),
    |draw| subvolume(draw.name),
    |draw| slow_op(draw.name),
];

fn has_managers(active: &str, standbys: u8) -> Step {
    Step::call("has_managers", vec![json!(active), json!(standbys)])
}

fn restart() -> Vec<Step> {
    vec![
        event(Event::Restart, "mgr.x"),
        relayed(json!({"prefix": "osd df"})),
        relayed(json!({"prefix": "config show", "who": "mon.a"})),
    ]
}

fn failover() -> Vec<Step> {
    let fail = |who: &str| Step::command(json!({"prefix": "mgr fail", "who": who}));
    vec![
        event(Event::Recreate, "mgr.y"),
        has_managers("x", 1),
        fail("x"),
        has_managers("y", 1),
        relayed(json!({"prefix": "pg stat"})),
        fail("y"),
        has_managers("x", 1),
        event(Event::Kill, "mgr.y"),
        fail("y"),
        has_managers("x", 0),
    ]
}

fn module_toggled() -> Vec<Step> {
    let module = |verb: &str, name: &str| {
        Step::command(json!({"prefix": format!("mgr module {verb}"), "module": name}))
    };
    vec![
        module("disable", "crash"),
        module("enable", "selftest"),
        relayed(json!({"prefix": "mgr self-test config get", "key": "testkey"})),
        relayed(json!({
            "prefix": "mgr self-test health set",
            "checks": r#"{"FROM_A_MODULE": {"severity": "warning", "summary": "a test", "count": 1, "detail": ["a"]}}"#,
        })),
        has_check("FROM_A_MODULE", true),
        module("disable", "selftest"),
        has_check("FROM_A_MODULE", false),
        has_managers("x", 0),
    ]
}

fn crash_report(name: &str) -> Vec<Step> {
    vec![
        relayed(json!({"prefix": "crash ls"})),
        call("post_crash", &[name]),
        has_check("RECENT_CRASH", true),
        Step::command(json!({"prefix": "health mute", "code": "RECENT_CRASH"})),
        relayed(json!({"prefix": "crash archive-all"})),
        has_check("RECENT_CRASH", false),
    ]
}

/// The volumes module creates and removes a client's key, as it does for Ceph CSI and Manila.
fn subvolume(name: &str) -> Vec<Step> {
    let command = |prefix: &str| relayed(json!({"prefix": prefix, "vol_name": "f0", "sub_name": name}));
    vec![command("fs subvolume create"), call("subvolume_caps", &[name]), command("fs subvolume rm")]
}

/// A monitor reports a slow op to the manager, which raises `SLOW_OPS`. That takes the default 30 s, because ceph-mon
/// ignores a `mon_op_complaint_time` below the one that it started with.
fn slow_op(name: &str) -> Vec<Step> {
    vec![
        relayed(json!({"prefix": "fs subvolume ls", "vol_name": "f0"})),
        has_check("SLOW_OPS", false),
        call("reports_slow_op", &[name]),
        has_check("SLOW_OPS", false),
        relayed(json!({"prefix": "fs subvolume rm", "vol_name": "f0", "sub_name": name})),
    ]
}
