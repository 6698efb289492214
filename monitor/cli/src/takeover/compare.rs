//! Compares moncluster with the ceph-mon that is running, which may be of a point release that moncluster has never seen.
//!
//! Everything that would be lost is named. It is a problem only if the cluster uses it.

use std::collections::{BTreeMap, BTreeSet};

use mon_client::ceph_conf::normal_name;
use mon_core::command::table::{Flags, Table};
use mon_types::caps::{MonCap, Scope, is_known_profile};
use mon_types::release::Release;
use serde_json::Value;

use super::Report;
use super::problems::Facts;

/// The commands whose replies are compared, in the order of the fields of [`Offer`].
pub(super) const QUERIES: [&str; 4] = [
    r#"{"prefix": "get_command_descriptions"}"#,
    r#"{"prefix": "config ls", "format": "json"}"#,
    r#"{"prefix": "auth ls", "format": "json"}"#,
    r#"{"prefix": "log last", "num": 10000, "level": "debug", "channel": "audit", "format": "json"}"#,
];
/// The first words of the options that a monitor reads, also from the section `global`.
const OWN_OPTIONS: [&str; 6] = ["mon_", "paxos_", "auth_", "cephx_", "ms_", "osd_pool_default_"];
const LISTED_MAX: usize = 20;

/// What the running monitor has, and what the cluster uses. A reply is null if this user may not run the command.
pub(super) struct Offer {
    commands: Value,
    options: Value,
    keys: Value,
    audit_log: Value,
}

/// Something that only the running monitor has, and how the cluster uses it.
type Loss = (String, Option<String>);

impl Offer {
    pub(super) fn new([commands, options, keys, audit_log]: [Value; 4]) -> Self {
        Self { commands, options, keys, audit_log }
    }

    /// `accepted` has the names from `--ignore-option`.
    pub(super) fn compare(&self, facts: &Facts, accepted: &[String], report: &mut Report) {
        let Some(release) = Release::from_number(facts.monmap.min_mon_release) else { return };
        let versions = facts.versions.as_object().into_iter().flat_map(|versions| versions.keys());
        let later = versions.filter_map(|text| later_version(release, text)).max();
        if let Some(version) = later {
            let (major, patch) = (release.number().0, known_patch(release));
            println!(
                "note: a monitor runs {version}, and moncluster follows {major}.2.{patch}: later changes of behaviour are missing"
            );
        }
        for (what, reply) in [
            ("the commands of ceph-mon", &self.commands),
            ("its options", &self.options),
            ("the cap profiles in use", &self.keys),
        ] {
            if reply.is_null() {
                report.skip(what, "this user may not read them");
            }
        }
        let kinds = [
            ("command", self.lost_commands(release)),
            ("option", self.lost_options(release, facts)),
            ("cap profile", self.lost_profiles(later.is_some())),
        ];
        for (kind, losses) in kinds.iter().filter(|(_, losses)| !losses.is_empty()) {
            let names = losses.iter().take(LISTED_MAX).map(|(name, _)| format!("'{}'", name.escape_debug()));
            let more = (losses.len() > LISTED_MAX).then(|| format!("and {} more", losses.len() - LISTED_MAX));
            println!("note: moncluster lacks the {kind}(s) {}", Vec::from_iter(names.chain(more)).join(", "));
            let is_accepted = |name: &str| accepted.iter().any(|it| normal_name(it) == normal_name(name));
            for (name, usage) in losses.iter().filter(|(name, _)| !is_accepted(name)) {
                if let (name, Some(usage)) = (name.escape_debug(), usage) {
                    report.problem(format!("moncluster lacks the {kind} '{name}', and {usage}: to accept that, pass --ignore-option '{name}'"));
                }
            }
        }
        if !self.commands.is_null() && !self.options.is_null() {
            report.checked("the commands, arguments and options of the running monitor".into());
        }
    }

    /// Returns commands, arguments (`COMMAND --NAME`) and choices (`COMMAND --NAME=VALUE`).
    fn lost_commands(&self, release: Release) -> Vec<Loss> {
        let (table, used) = (Table::for_release(release), self.audited_commands());
        let mut lost = BTreeMap::new();
        for described in self.commands.as_object().into_iter().flat_map(|all| all.values()) {
            let flags = Flags(described["flags"].as_u64().unwrap_or_default());
            if flags.contains(Flags::MGR) || flags.contains(Flags::OBSOLETE) {
                continue;
            }
            let prefix = Vec::from_iter(items(&described["sig"]).filter_map(Value::as_str)).join(" ");
            let own: Vec<_> = table.commands().iter().filter(|it| it.signature.prefix() == prefix).collect();
            let mut lose = |name: String, is_use: &dyn Fn(&Value) -> bool| {
                let is_used = used.iter().any(|command| command["prefix"] == prefix && is_use(command));
                lost.insert(name, is_used.then(|| "the audit log shows that it is used".to_owned()));
            };
            if own.is_empty() {
                lose(prefix.clone(), &|_| true);
                continue;
            }
            for (name, param) in
                items(&described["sig"]).filter_map(|param| Some((param["name"].as_str()?, param)))
            {
                let params = own.iter().flat_map(|it| it.signature.params.iter().chain(&it.hidden.params));
                let same: Vec<_> = params.filter(|it| it.name == name).collect();
                if same.is_empty() {
                    lose(format!("{prefix} --{name}"), &|command| !command[name].is_null());
                    continue;
                }
                for choice in param["strings"].as_str().into_iter().flat_map(|all| all.split('|')) {
                    if same
                        .iter()
                        .all(|it| !it.choices.is_empty() && it.choices.iter().all(|own| own != choice))
                    {
                        lose(format!("{prefix} --{name}={choice}"), &|command| command[name] == choice);
                    }
                }
            }
        }
        lost.into_iter().collect()
    }

    fn audited_commands(&self) -> Vec<Value> {
        let parse = |entry: &Value| {
            let text = entry["message"].as_str()?.split_once(" cmd=")?.1;
            serde_json::Deserializer::from_str(&text[text.find('{')?..]).into_iter().next()?.ok()
        };
        items(&self.audit_log).filter_map(parse).collect()
    }

    /// A stored option reaches other daemons although moncluster does not know it. Setting it then needs `--force`.
    fn lost_options(&self, release: Release, facts: &Facts) -> Vec<Loss> {
        let table = mon_options::Table::of(release);
        let names = items(&self.options).filter_map(Value::as_str);
        let usage = |name: &str| {
            let mut settings = facts.options.iter().filter(|it| it.name == name && it.is_for_monitors());
            let found = settings.find(|it| {
                it.section != "global" || OWN_OPTIONS.iter().any(|start| name.starts_with(start))
            })?;
            Some(format!("it is set for [{}] in {}", found.section, found.source))
        };
        let unknown = names.filter(|name| !name.starts_with("mgr/") && table.find(name).is_none());
        unknown.map(|name| (name.to_owned(), usage(name))).collect()
    }

    /// Up to the version that moncluster follows, an unknown profile grants nothing with ceph-mon either.
    fn lost_profiles(&self, is_later: bool) -> Vec<Loss> {
        let mut users = BTreeMap::<String, BTreeSet<&str>>::new();
        for key in items(&self.keys["auth_dump"]) {
            let caps =
                key["caps"]["mon"].as_str().and_then(|text| text.parse::<MonCap>().ok()).unwrap_or_default();
            for grant in caps.grants() {
                if let Scope::Profile(name) = &grant.scope
                    && !is_known_profile(name)
                {
                    users.entry(format!("profile {name}")).or_default().extend(key["entity"].as_str());
                }
            }
        }
        let usage = |users: BTreeSet<&str>| {
            users.first().filter(|_| is_later).map(|it| format!("{} has it", it.escape_debug()))
        };
        users.into_iter().map(|(name, users)| (name, usage(users))).collect()
    }
}

/// Returns the last point release whose changes moncluster follows.
fn known_patch(release: Release) -> u32 {
    match release {
        Release::Pacific => 15,
        Release::Quincy => 9,
        Release::Reef | Release::Squid => 7,
        Release::Tentacle => 5,
    }
}

/// Returns the number in a key of `ceph mon versions`, if it is a later point release.
fn later_version(release: Release, text: &str) -> Option<&str> {
    let number = text.strip_prefix("ceph version ")?.split(' ').next()?;
    let parts: Vec<u32> = number.split(['.', '-']).take(3).map_while(|part| part.parse().ok()).collect();
    (parts > vec![release.number().0.into(), 2, known_patch(release)]).then_some(number)
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use mon_types::monmap::MonMap;
    use serde_json::json;

    use super::*;
    use crate::takeover::problems::SetOption;

    fn problems(version: &str, accepted: &[String]) -> Vec<String> {
        let sigs = [
            json!(["osd", "unknown"]),
            json!(["osd", "unused"]),
            json!(["osd", "set", {"name": "key", "strings": "noout|nonew|nounused"}, {"name": "force"}]),
        ];
        let commands: serde_json::Map<_, _> =
            sigs.into_iter().map(|sig| (sig.to_string(), json!({"sig": sig, "flags": 0}))).collect();
        let audit = [
            r#"from='client.? ' entity='client.admin' cmd=[{"prefix": "osd unknown"}]: dispatch"#,
            r#"from='mgr.1 ' entity='mgr.x' cmd={"prefix": "osd set", "key": "nonew", "force": true} : dispatch"#,
        ];
        let offer = Offer::new([
            commands.into(),
            json!(["mon_lease", "mon_new", "mon_unused", "rgw_new", "mgr/x/y"]),
            json!({"auth_dump": [{"entity": "client.rgw", "caps": {"mon": "profile rgw, profile rbd"}}]}),
            audit.map(|message| json!({"message": message})).into_iter().collect(),
        ]);
        let set = |name: &str| SetOption {
            source: "ceph.conf".into(),
            section: "global".into(),
            name: name.into(),
            value: "1".into(),
        };
        let facts = Facts {
            monmap: MonMap { min_mon_release: Release::Tentacle.number(), ..MonMap::default() },
            versions: json!({format!("ceph version {version} (7f79) tentacle (stable)"): 1}),
            options: ["mon_lease", "mon_new", "rgw_new"].map(set).into(),
            ..Facts::default()
        };
        let mut report = Report::default();
        offer.compare(&facts, accepted, &mut report);
        report.problems.iter().map(|line| line.split('\'').nth(1).unwrap().to_owned()).collect()
    }

    #[test]
    fn only_what_the_cluster_uses_is_a_problem() {
        let used = ["osd set --force", "osd set --key=nonew", "osd unknown", "mon_new", "profile rgw"]
            .map(String::from);
        assert_eq!(problems("20.2.10-1.el9", &[]), used);
        assert_eq!(problems("20.2.4", &[]), used[..4]);
        assert_eq!(problems("20.2.6", &used), [""; 0]);
    }
}
