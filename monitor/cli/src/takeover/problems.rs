//! Checks of ceph-mon's replies for problems that prevent a takeover.

use mon_daemon::startup::release;
use mon_options::opt::{self, Support};
use mon_options::{MonName, Options, Table};
use mon_types::addr::PORT_MSGR2;
use mon_types::features::{Features, MonFeatures};
use mon_types::monmap::MonMap;
use mon_types::release::{Release, ReleaseNumber};
use serde_json::Value;

const DATABASE: &str = "the config database";

/// The state read from the cluster.
#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) monmap: MonMap,
    /// `ceph status`.
    pub(super) status: Value,
    /// `ceph mon versions`.
    pub(super) versions: Value,
    pub(super) sessions: Vec<Sessions>,
    /// `require_osd_release` in `ceph osd dump`; empty if it is missing.
    pub(super) require_osd_release: String,
    pub(super) options: Vec<SetOption>,
}

/// Connected daemons or clients of one type and with the same features.
#[derive(Debug)]
pub(super) struct Sessions {
    kind: String,
    features: Features,
    count: u64,
}

impl Sessions {
    /// Returns the groups in the output of `ceph features`.
    pub(super) fn of_features(output: &Value) -> Result<Vec<Self>, String> {
        let parse = || {
            let mut all = Vec::new();
            for (kind, groups) in output.as_object()? {
                for group in groups.as_array()? {
                    let bits =
                        u64::from_str_radix(group["features"].as_str()?.strip_prefix("0x")?, 16).ok()?;
                    all.push(Self {
                        kind: kind.clone(),
                        features: Features(bits),
                        count: group["num"].as_u64()?,
                    });
                }
            }
            Some(all)
        };
        parse().ok_or_else(|| unknown_output("features"))
    }
}

fn unknown_output(command: &str) -> String {
    format!("the output of `ceph {command}` has an unknown format")
}

/// An option that is set for some daemon or client.
#[derive(Debug)]
pub(super) struct SetOption {
    pub(super) source: String,
    pub(super) section: String,
    pub(super) name: String,
    pub(super) value: String,
}

impl SetOption {
    /// Returns the options in the output of `ceph config dump`.
    pub(super) fn of_database(dump: &Value) -> Result<Vec<Self>, String> {
        let stored = |entry: &Value| {
            let text = |field: &str| entry[field].as_str().map(str::to_owned);
            Some(Self {
                source: DATABASE.into(),
                section: text("section")?,
                name: text("name")?,
                value: text("value")?,
            })
        };
        let options = dump.as_array().and_then(|entries| entries.iter().map(stored).collect());
        options.ok_or_else(|| unknown_output("config dump"))
    }

    pub(super) fn is_for_monitors(&self) -> bool {
        ["global", "mon"].contains(&self.section.as_str()) || self.section.starts_with("mon.")
    }

    fn normal_value(&self) -> Option<String> {
        Options::new(MonName { id: "a".into(), cluster: "ceph".into() })
            .normalize(&self.name, &self.value)
            .ok()
    }

    /// Whether it makes no difference that moncluster does not act on this value, for the given reason.
    fn is_harmless(&self, reason: &str) -> bool {
        // ceph-mon takes its addresses from the monmap too, and the debug levels are those of its own code.
        let is_irrelevant = self.name.starts_with("ms_bind_") || self.name.starts_with("debug_");
        // ceph-mon ignores an invalid value.
        let Some(value) = self.normal_value() else { return true };
        let default = Table::find_in_any(Release::Tentacle, &self.name).map(|spec| spec.default_for(false));
        is_irrelevant || reason.contains(&format!("(as if {value})")) || default == Some(value)
    }
}

/// Returns one line for each problem, with the remedy.
pub(super) fn find(facts: &Facts) -> Vec<String> {
    let checks = [
        check_release,
        check_release_option,
        check_osd_release,
        check_monitors,
        check_clients,
        check_msgr1,
        check_options,
    ];
    checks.into_iter().flat_map(|check| check(facts)).collect()
}

fn check_release(facts: &Facts) -> Vec<String> {
    let map = &facts.monmap;
    let Some(release) = Release::from_number(map.min_mon_release) else {
        let [oldest, .., newest] = Release::ALL;
        let number = map.min_mon_release.0;
        return vec![format!("the cluster is at release {number}; moncluster supports {oldest} to {newest}")];
    };
    let mut problems = Vec::new();
    let unknown = map.persistent_features.0 & !MonFeatures::all(release).0;
    if unknown != 0 {
        problems.push(format!("the monmap requires monitor features that moncluster lacks ({unknown:#x})"));
    }
    for version in facts.versions.as_object().into_iter().flat_map(|versions| versions.keys()) {
        let major = version.strip_prefix("ceph version ").and_then(|rest| rest.split('.').next());
        if major.is_none_or(|major| major != map.min_mon_release.0.to_string()) {
            problems.push(format!(
                "the cluster is at {release}, but a monitor runs {version}: finish the upgrade first"
            ));
        }
    }
    problems
}

/// Covers the monitors of other hosts, which usually have the same ceph.conf. No monitor reads this option from the database.
fn check_release_option(facts: &Facts) -> Vec<String> {
    let applies = |option: &&SetOption| {
        option.name == opt::MON_RELEASE.name() && option.is_for_monitors() && option.source != DATABASE
    };
    let problem = |SetOption { source, section, value, .. }: &SetOption| match value.parse() {
        Ok(release) => check_configured_release(release, &facts.monmap),
        Err(_) if value.is_empty() => None,
        Err(why) => Some(format!("mon_release for [{section}] in {source} is invalid: {why}")),
    };
    facts.options.iter().filter(applies).filter_map(problem).collect()
}

/// ceph-mon ignores `mon_release`, so a wrong value has its first effect at the takeover.
pub(super) fn check_configured_release(configured: Release, monmap: &MonMap) -> Option<String> {
    let cluster = release::of_monmap(monmap).filter(|cluster| *cluster != configured.number())?;
    let effect = if cluster < configured.number() && cluster.can_upgrade_to(configured.number()) {
        "the takeover would upgrade the cluster irreversibly"
    } else {
        "moncluster would ignore it in ceph.conf, and would not start with it as a flag"
    };
    Some(format!(
        "mon_release is {configured}, but the cluster is at {cluster}, so {effect}: unset mon_release"
    ))
}

/// moncluster cannot write an OSD map in the encodings from before Nautilus. ceph-mon prints `unknown` for a map
/// that requires no release, which has the oldest encoding; a new cluster requires its own (`OSDMonitor::create_initial`).
fn check_osd_release(facts: &Facts) -> Vec<String> {
    const NAUTILUS: u8 = 14;
    let name = facts.require_osd_release.as_str();
    let [.., newest] = Release::ALL;
    match (0..=newest.number().0).find(|number| ReleaseNumber(*number).name() == name) {
        Some(NAUTILUS..) => Vec::new(),
        Some(_) => vec![format!(
            "require_osd_release is {name}: upgrade the OSDs, and run `ceph osd require-osd-release`"
        )],
        None if name.is_empty() => vec![
            "`ceph osd dump` shows no require_osd_release; moncluster needs nautilus or later".to_owned(),
        ],
        None => vec![format!("require_osd_release is {name}; moncluster supports nautilus to {newest}")],
    }
}

fn check_monitors(facts: &Facts) -> Vec<String> {
    let quorum = facts.status["quorum_names"].as_array().map(Vec::as_slice).unwrap_or_default();
    let mut problems = Vec::new();
    for (name, info) in &facts.monmap.mons {
        if info.addrs.msgr2_socket().is_none() {
            // `enable-msgr2` skips a monitor whose port is not 6789.
            let remedy = match info
                .addrs
                .legacy()
                .and_then(|addr| addr.socket)
                .filter(|_| info.addrs.with_msgr2().is_none())
            {
                Some(v1) => {
                    let v2 = std::net::SocketAddr::new(v1.ip(), PORT_MSGR2);
                    format!("run `ceph mon set-addrs {name} '[v2:{v2},v1:{v1}]'`, and restart it")
                }
                None => "run `ceph mon enable-msgr2`".into(),
            };
            problems.push(format!("mon.{name} has no msgr2 address: {remedy}"));
        }
        if !quorum.iter().any(|member| member == name) {
            problems.push(format!(
                "mon.{name} is out of quorum: start it or remove it before restarting another"
            ));
        }
    }
    problems
}

fn check_clients(facts: &Facts) -> Vec<String> {
    let required = Features::REQUIRED_OF_MSGR1_CLIENTS | Features::CEPHX_V2;
    let problem = |Sessions { kind, features, count }: &Sessions| {
        format!(
            "{count} {kind} session(s) with features {:#x} would be rejected: upgrade them to Linux 4.19 or Ceph 14, or \
             later; `ceph tell mon.* sessions` lists their addresses",
            features.0
        )
    };
    facts.sessions.iter().filter(|group| !group.features.contains(required)).map(problem).collect()
}

/// ceph-mon serves msgr1 at its address in the monmap, whatever the options are. Kernel clients use it unless they have `ms_mode`.
fn check_msgr1(facts: &Facts) -> Vec<String> {
    let has_kernel = facts.sessions.iter().any(|group| group.kind == "client" && group.features.is_kernel());
    let has_msgr1 = facts.monmap.mons.values().any(|info| info.addrs.legacy().is_some());
    let closes_msgr1 = |option: &&SetOption| match option.name.as_str() {
        "ms_mon_service_mode" => !option.value.contains("crc"),
        // moncluster reads addresses only from local sources.
        "ms_bind_msgr1" => option.source != DATABASE && option.normal_value().as_deref() == Some("false"),
        _ => false,
    };
    let problem = |SetOption { name, value, .. }: &SetOption| {
        format!(
            "with {name} = {value} moncluster rejects msgr1, and kernel clients are connected: change it for the monitors, or \
             pass --ignore-option {name} if all of them have ms_mode"
        )
    };
    let options = facts.options.iter().filter(|option| has_kernel && has_msgr1 && option.is_for_monitors());
    options.filter(closes_msgr1).map(problem).collect()
}

fn check_options(facts: &Facts) -> Vec<String> {
    let problem = |option @ SetOption { source, section, name, .. }: &SetOption| match opt::support(name) {
        Support::NoEffect(reason) if !option.is_harmless(reason) => Some(format!(
            "{}. It is set for [{section}] in {source}: to accept that, pass --ignore-option {name}",
            opt::no_effect_notice(name, reason)
        )),
        Support::NoEffect(_) | Support::Honored(_) | Support::OtherDaemon | Support::Unknown => None,
    };
    facts.options.iter().filter(|option| option.is_for_monitors()).filter_map(problem).collect()
}

#[cfg(test)]
mod tests {
    use mon_types::id::MapEpoch;
    use mon_types::monmap::MonInfo;
    use serde_json::json;

    use super::*;

    fn option(section: &str, setting: &str) -> SetOption {
        let (name, value) = setting.split_once('=').unwrap();
        SetOption {
            source: "ceph.conf".into(),
            section: section.into(),
            name: name.into(),
            value: value.into(),
        }
    }

    fn sessions(features: &str) -> Result<Vec<Sessions>, String> {
        Sessions::of_features(&json!({"client": [{"features": features, "num": 2}]}))
    }

    /// Returns the problems of a healthy Reef cluster after `change` is applied.
    fn problems_after(change: impl FnOnce(&mut Facts)) -> String {
        let mut monmap = MonMap {
            epoch: MapEpoch(1),
            min_mon_release: ReleaseNumber(18),
            persistent_features: MonFeatures::all(Release::Reef),
            ..MonMap::default()
        };
        monmap.add(MonInfo::new("a", "[v2:10.0.0.1:3300,v1:10.0.0.1:6789]".parse().unwrap())).unwrap();
        let mut facts = Facts {
            monmap,
            status: json!({"quorum_names": ["a"], "servicemap": {"services": {"rgw": {}}}}),
            versions: json!({"ceph version 18.2.7 (6b0e9880) reef (stable)": 1}),
            // Linux 6.1.
            sessions: sessions("0x2f018fb87aa4aafe").unwrap(),
            require_osd_release: "reef".into(),
            options: vec![
                option("mon", "mon_lease=3"),
                option("osd", "ms_tcp_nodelay=false"),
                option("global", "rgw_dns_name=s3"),
            ],
        };
        change(&mut facts);
        find(&facts).join("\n")
    }

    #[test]
    fn a_healthy_cluster_has_no_problem() {
        assert_eq!(problems_after(|_| ()), "");
    }

    #[test]
    fn output_in_an_unknown_format_is_not_taken_for_none() {
        assert!(sessions("all").is_err());
        for output in [json!(null), json!({"client": {"group": {}}}), json!([{"name": "mon_lease"}])] {
            assert!(Sessions::of_features(&output).is_err() && SetOption::of_database(&output).is_err());
        }
        assert!(problems_after(|facts| facts.versions["20.2.4"] = 1.into()).contains("runs 20.2.4"));
    }

    #[test]
    fn what_proxmox_juju_and_cephadm_set_is_no_problem() {
        let settings = "ms_bind_ipv4=true ms_bind_ipv6=false ms_bind_ipv4=false ms_bind_ipv6=true mon_allow_pool_delete=true \
            log_to_syslog=false err_to_syslog=False clog_to_syslog=false mon_cluster_log_to_syslog=false debug_mon=1/5 \
            log_to_journald=true container_image=ceph ms_bind_msgr2=true debug_rocksdb=0/0 cephx_sign_messages=false \
            mon_memory_target=2G mon_compact_on_trim=true ms_type=async+posix err_to_stderr=true";
        let set = |facts: &mut Facts| {
            facts.options.extend(settings.split(' ').map(|setting| option("global", setting)))
        };
        assert_eq!(problems_after(set), "");
    }

    #[test]
    fn require_osd_release_must_be_from_nautilus_to_the_newest() {
        let problems = |name: &str| problems_after(|facts| facts.require_osd_release = name.into());
        for name in ["nautilus", "octopus", "pacific", "tentacle"] {
            assert_eq!(problems(name), "");
        }
        for name in ["unknown", "jewel", "kraken", "luminous", "mimic"] {
            assert!(problems(name).contains(&format!("is {name}: upgrade the OSDs")), "{name}");
        }
        assert!(problems("").contains("shows no require_osd_release"));
        assert!(problems("umbrella").contains("supports nautilus to tentacle"));
    }

    #[test]
    fn mon_release_must_be_unset_or_that_of_the_cluster() {
        let problems = |value: &str| {
            problems_after(|facts| facts.options.push(option("mon.b", &format!("mon_release={value}"))))
        };
        assert_eq!(["", "reef", "18"].map(problems), [""; 3]);
        assert!(problems("tentacle").contains("would upgrade the cluster irreversibly"));
        assert!(problems("octopus").contains("for [mon.b] in ceph.conf is invalid"));
        assert!(problems("quincy").contains("would not start"));
    }

    #[test]
    fn each_problem_is_named() {
        let v1_only = MonInfo::new("b", "v1:10.0.0.2:6789".parse().unwrap());
        let old_kernel = sessions("0x107b84a842aca").unwrap();
        for (found, expected) in [
            (problems_after(|facts| facts.monmap.min_mon_release = ReleaseNumber(15)), "at release 15"),
            (problems_after(|facts| facts.monmap.min_mon_release = ReleaseNumber(21)), "at release 21"),
            (problems_after(|facts| facts.monmap.persistent_features.0 |= 1 << 40), "(0x10000000000)"),
            (
                problems_after(|facts| facts.versions["ceph version 20.2.4 (7f79)"] = 1.into()),
                "finish the upgrade",
            ),
            (
                problems_after(|facts| drop(facts.monmap.mons.insert("b".into(), v1_only))),
                "mon.b has no msgr2 address",
            ),
            (problems_after(|facts| facts.status["quorum_names"] = json!([])), "mon.a is out of quorum"),
            (
                problems_after(|facts| facts.require_osd_release = "mimic".into()),
                "require_osd_release is mimic",
            ),
            (
                problems_after(|facts| {
                    facts.monmap.mons.get_mut("a").unwrap().addrs = "v1:10.0.0.1:6790".parse().unwrap()
                }),
                "set-addrs a '[v2:10.0.0.1:3300,v1:10.0.0.1:6790]'",
            ),
            (
                problems_after(|facts| facts.options.push(option("global", "ms_mon_service_mode=secure"))),
                "rejects msgr1",
            ),
            (problems_after(|facts| facts.options.push(option("mon", "ms_bind_msgr1=0"))), "rejects msgr1"),
            (
                problems_after(|facts| facts.options.push(option("global", "log_to_syslog=True"))),
                "log_to_syslog has no",
            ),
            (problems_after(|facts| facts.sessions = old_kernel), "2 client session(s)"),
            (
                problems_after(|facts| facts.options.push(option("mon.a", "mon_memory_target=4G"))),
                "mon_memory_target has no effect",
            ),
        ] {
            assert!(found.contains(expected), "{expected}: {found}");
        }
    }
}
