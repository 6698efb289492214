//! The steps that moncluster rejects on purpose. They are not sent to ceph-mon, so the reason that moncluster gives
//! must be true of the step and the maps. docs/reference/differences.md lists them for users.

use serde_json::Value;

use super::client::Reply;
use super::state::State;
use super::step::{ADMIN, Step};

/// The prefixes, a part of moncluster's message, and the condition under which that message is right.
type Rejection = (&'static [&'static str], &'static str, fn(&Case<'_>) -> bool);

const STRETCH: &[&str] = &["osd pool stretch set", "osd pool stretch unset"];

const REJECTIONS: &[Rejection] = &[
    (&["osd new"], "the input is not valid JSON", |case| serde_json::from_str::<Value>(case.input).is_err()),
    (&["osd new", "osd create"], "ids must be below", |case| case.int("id") >= Some(1 << 20)),
    (&["osd pool force-remove-snap"], "still exists", |case| {
        let pool = case.pool("pool");
        let low = case.int("lower_snapid_bound").unwrap_or(1);
        let high = case.int("upper_snapid_bound").or_else(|| pool["snap_seq"].as_i64()).unwrap_or_default();
        items(&pool["pool_snaps"])
            .filter_map(|snap| snap["snapid"].as_i64())
            .any(|id| (low..high).contains(&id))
    }),
    // ceph-mon checks the caps of `osd info` and `fs compat show` for these two, so that `allow r` is enough.
    (&["osd in"], "access denied", |case| !case.may_write() && case.user != "operator"),
    (&["fs compat"], "access denied", |case| !case.may_write()),
    (&["fs new"], "Permission denied", |case| case.user == "files" && case.command["fs_name"] != "f0"),
    (&["fs rename"], "Permission denied", |case| case.user == "files" && case.command["new_fs_name"] != "f0"),
    (&["osd tier add", "osd tier add-cache"], "cannot be a tier of itself", |case| {
        case.command["pool"] == case.command["tierpool"]
    }),
    (&["osd tier add-cache"], "is an ec pool", |case| case.pool("tierpool")["type"] == ERASURE),
    (&["osd tier add-cache"], "has snapshot state", |case| {
        let pool = case.pool("tierpool");
        items(&pool["pool_snaps"]).next().is_some()
            || pool["removed_snaps"].as_str().is_some_and(|it| it != "[]")
    }),
    (&["fs compat", "mds compat rm_compat", "mds compat rm_incompat"], "Invalid feature", |case| {
        case.int("feature").is_none_or(|feature| !(1..64).contains(&feature))
    }),
    (&["fs set"], "max_xattr_size must be non-negative", |case| case.int("val").is_some_and(|size| size < 0)),
    (&["fs set"], "invalid hex value", |case| {
        let mask = case.command["val"].as_str().unwrap_or_default().to_lowercase();
        !["all", "-1"].contains(&&*mask)
            && !mask.trim_start_matches("0x").chars().all(|it| it.is_ascii_hexdigit())
    }),
    (STRETCH, "size must be from", |case| {
        let sizes = case.int("min_size").zip(case.int("size"));
        // An erasure-coded pool keeps its size, and needs a `min_size` of at least k.
        let pool = case.pool("pool");
        let is_unfit = |min_size, size| pool["type"] == ERASURE && (pool["size"] != size || min_size < size);
        sizes.is_none_or(|(min_size, size)| {
            size > 10 || !(1..=size).contains(&min_size) || is_unfit(min_size, size)
        })
    }),
    (&["osd rm"], "is still up", |case| {
        let names = |osd: &Value, word: &str| {
            ["all", "any", "*"].contains(&word)
                || word.trim_start_matches("osd.").parse().ok() == osd["osd"].as_i64()
        };
        let mut up = items(&case.state.of("osd dump")["osds"]).filter(|osd| osd["up"] == 1);
        up.any(|osd| items(&case.command["ids"]).filter_map(Value::as_str).any(|word| names(osd, word)))
    }),
    // ceph-mon's search for a rule that uses the bucket ends at a rule whose root was renamed.
    (&["osd crush rm", "osd crush remove"], "busy", |case| {
        let crush = case.state.of("osd crush dump");
        let steps = items(&crush["rules"]).flat_map(|rule| items(&rule["steps"]));
        let roots: Vec<_> = steps.filter_map(|step| step["item_name"].as_str()?.split('~').next()).collect();
        roots.iter().any(|root| case.command["name"] == *root)
            && roots.iter().any(|root| items(&crush["buckets"]).all(|bucket| bucket["name"] != *root))
    }),
    (&["mds set_state"], "does not exist", |case| {
        !case.state.raw("fs dump").contains(&format!("\"gid\":{},", case.command["gid"]))
    }),
    // ceph-mon rejects this too, but resets the first pool's size with the next epoch.
    (&["mon disable_stretch_mode"], "crush rule", |case| {
        let mut rules = items(&case.state.of("osd crush dump")["rules"]);
        rules.find(|rule| rule["rule_name"] == case.command["crush_rule"]).is_none_or(|rule| {
            rule["type"] != REPLICATED || case.pools().any(|pool| pool["crush_rule"] == rule["rule_id"])
        })
    }),
    (&["mon enable_stretch_mode"], "the site names must match", |case| {
        let sites: Vec<_> = items(&case.state.of("osd crush dump")["buckets"])
            .filter(|bucket| bucket["type_name"] == case.command["dividing_bucket"])
            .filter_map(|bucket| bucket["name"].as_str())
            .collect();
        items(&case.state.of("mon dump")["mons"])
            .filter(|mon| mon["name"] != case.command["tiebreaker_mon"])
            .any(|mon| {
                let place = mon["crush_location"].to_string();
                !place.split(|letter: char| !letter.is_alphanumeric()).any(|word| sites.contains(&word))
            })
    }),
    (&["mon set election_strategy"], "stretch mode needs", |case| {
        case.state.of("mon dump")["stretch_mode"] == true && case.command["strategy"] != "connectivity"
    }),
    // ceph-mon rejects this too, but only after it has created the pool's CRUSH rule.
    (&["osd pool create"], "stretch mode does not support", |case| {
        case.state.of("mon dump")["stretch_mode"] == true && case.command["pool_type"] != "replicated"
    }),
];

const REPLICATED: u8 = 1;
const ERASURE: u8 = 3;

struct Case<'a> {
    command: &'a Value,
    user: &'a str,
    input: &'a str,
    state: &'a State,
}

impl Case<'_> {
    fn int(&self, argument: &str) -> Option<i64> {
        self.command[argument].as_i64().or_else(|| self.command[argument].as_str()?.parse().ok())
    }

    fn pools(&self) -> impl Iterator<Item = &Value> {
        items(&self.state.of("osd dump")["pools"])
    }

    fn pool(&self, argument: &str) -> &Value {
        self.pools().find(|pool| pool["pool_name"] == self.command[argument]).unwrap_or(&Value::Null)
    }

    /// Whether the user's caps allow writes to both the OSD map and the FSMap.
    fn may_write(&self) -> bool {
        [ADMIN, "writer", "files", "manager"].contains(&self.user)
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Whether moncluster's reply is a deliberate rejection. `state` is the one before the step.
pub(super) fn is_on_purpose(step: &Step, moncluster: &Reply, state: &State) -> bool {
    let Step::Command { command, user, input } = step else { return false };
    let (name, case) = (step.name(), Case { command, user, input, state });
    let applies = |(prefixes, message, holds): &Rejection| {
        prefixes.contains(&&*name) && moncluster.message.contains(message) && holds(&case)
    };
    moncluster.code != 0 && REJECTIONS.iter().any(applies)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reason_that_the_map_contradicts_excuses_nothing() {
        let mut state = State::default();
        let dump = json!({"osds": [{"osd": 0, "up": 1}, {"osd": 1, "up": 0}]});
        state.update("osd dump", dump.to_string()).unwrap();
        let reply = Reply { code: -16, message: "osd.1 is still up".into(), ..Reply::default() };
        let is_excused = |ids: Value| {
            is_on_purpose(&Step::command(json!({"prefix": "osd rm", "ids": ids})), &reply, &state)
        };
        assert!(is_excused(json!(["1", "osd.0"])) && is_excused(json!(["all"])));
        assert!(!is_excused(json!(["1"])));
    }
}
