//! `kubectl moncluster doctor`: diagnoses problems and suggests fixes.

pub(crate) mod mounts;
pub(crate) mod priority;
mod probes;
pub(crate) mod provisioner;
mod storage;

use std::collections::{BTreeMap, BTreeSet};

use moncluster_api::{OutageCause, QuorumState};

pub(crate) use self::probes::Probe;
use crate::render::alerts;
use crate::screen::Screen;

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) grade: Severity,
    pub(crate) what: String,
    /// The suggested fix; empty if there is none.
    pub(crate) advice: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Ok,
    Warning,
    Critical,
}

/// Runs all checks. `probes` are by member name.
pub(crate) fn diagnose(screen: &Screen, probes: &BTreeMap<String, Probe>) -> Vec<Finding> {
    let danger = screen.status.store_danger().map(|it| Finding {
        grade: Severity::Critical,
        what: format!("a store is in danger: {}", it.reason),
        advice: it.message.clone(),
    });
    if let Some(since) = screen.status.hibernated_since {
        let what = format!("hibernated for {}", screen.ago(since));
        let advice = "kubectl moncluster wake starts the monitors".into();
        let findings = [Finding { grade: Severity::Warning, what, advice }, operator(screen)];
        return findings.into_iter().chain(danger).collect();
    }
    let mut findings = vec![quorum(screen), operator(screen)];
    findings.extend(probes::diagnose(screen, probes));
    findings.extend(screen.status.members.iter().filter_map(|member| {
        let cause = member.out_cause?;
        let name = &member.name;
        let readiness =
            probes.get(name.as_str()).map(|it| it.readiness.as_ref().err().map_or("ready", String::as_str));
        let problem =
            screen.pods.iter().find(|it| it.member == name.as_str()).and_then(|it| it.problem.as_ref());
        let own = match (problem, readiness) {
            (None, Some(text)) => format!("; it reports: {text}"),
            _ if cause.is_node_failure() => String::new(),
            (Some(problem), _) => format!("; {problem}"),
            (None, None) => "; it has no pod".into(),
        };
        Some(Finding {
            grade: Severity::Warning,
            what: format!("mon.{name} is out of quorum: {cause}{own}"),
            advice: advice(cause).into(),
        })
    }));
    if let Some(operation) = screen.status.operation.as_ref().filter(|one| one.deadline_time < screen.now) {
        findings.push(Finding {
            grade: Severity::Warning,
            what: format!("{} is past its deadline: {}", operation.summary, operation.message),
            advice: "check the pods of the members that it names, and the operator's log".into(),
        });
    }
    let mut covered = vec!["the operator has not", "Available", "Degraded", "FaultTolerant", "UpToDate"];
    covered.extend(danger.is_some().then_some("StorageHealthy"));
    findings.extend(danger);
    for alert in alerts(screen).into_iter().filter(|alert| !covered.iter().any(|it| alert.starts_with(it))) {
        findings.push(Finding { grade: Severity::Warning, what: alert, advice: String::new() });
    }
    // The other reasons for Ready=False have their own findings.
    let unready =
        ["RolledBack", "InvalidSpec", "KeyLost", "ReferenceUnusable", "ExternalMemberMissing", "HttpClosed"];
    if let Some(ready) = screen.status.condition("Ready").filter(|it| unready.contains(&it.reason.as_str())) {
        let what = format!("Ready {}: {}, {}", ready.status, ready.reason, ready.message);
        findings.push(Finding { grade: Severity::Warning, what, advice: String::new() });
    }
    if screen.disruptions_allowed.is_none() && screen.replicas >= 3 {
        findings.push(Finding {
            grade: Severity::Warning,
            what: "there is no PodDisruptionBudget: a drain may evict several members at once".into(),
            advice: "set spec.disruption.pdb to Auto".into(),
        });
    }
    let fenced = screen.status.fenced_nodes.iter().filter(|it| it.blocklisted).map(|it| &it.node);
    findings.extend(BTreeSet::from_iter(fenced).into_iter().map(|node| Finding {
        grade: Severity::Warning,
        what: format!("node {node} is fenced, because it has the taint node.kubernetes.io/out-of-service"),
        advice: "reboot the node before you remove the taint, or its old pods can write to their volumes again".into(),
    }));
    findings.extend(storage::diagnose(screen));
    findings
}

/// Returns the members whose monitor does not run, according to Kubernetes.
pub(crate) fn stopped_members(screen: &Screen) -> BTreeSet<String> {
    let runs = |name: &str| screen.pods.iter().any(|pod| pod.member == name && pod.problem.is_none());
    let members = screen.status.members.iter().filter(|member| {
        !runs(member.name.as_str()) || member.out_cause.is_some_and(OutageCause::is_node_failure)
    });
    members.map(|member| member.name.to_string()).collect()
}

/// Converts the findings of `mon doctor`, except those about `stopped` members, for which a monitor can only blame the
/// network. If the monitor cannot be asked, the other checks say whether that matters.
pub(crate) fn of_monitor(
    answer: anyhow::Result<(String, serde_json::Value)>,
    stopped: &BTreeSet<String>,
) -> Vec<Finding> {
    let (asked, findings) = match answer {
        Ok(answer) => answer,
        Err(error) => {
            // No fault by itself: older monitors lack the route, and the user may lack the right to forward a port. The
            // probes before this one report monitors that do not answer.
            let what = format!("no monitor was asked for its findings: {error:#}");
            return vec![Finding { grade: Severity::Ok, what, advice: String::new() }];
        }
    };
    let convert = |finding: &serde_json::Value| {
        let [monitor, detail, remedy] =
            ["monitor", "detail", "remedy"].map(|it| finding[it].as_str().unwrap_or_default());
        Finding {
            grade: Severity::Warning,
            what: format!("mon.{monitor}, as mon.{asked} sees it: {detail}"),
            advice: remedy.into(),
        }
    };
    let is_explained =
        |it: &&serde_json::Value| it["monitor"].as_str().is_some_and(|it| stopped.contains(it));
    findings.as_array().into_iter().flatten().filter(|it| !is_explained(it)).map(convert).collect()
}

fn quorum(screen: &Screen) -> Finding {
    let quorum = &screen.status.quorum;
    let what = format!("quorum {}: {}", quorum.state, quorum.summary);
    let is_circular =
        screen.status.condition("StorageHealthy").is_some_and(|it| it.reason == "CircularStorage");
    let (grade, advice) = match quorum.state {
        QuorumState::Full if quorum.fault_tolerance == 0 && is_circular => {
            (Severity::Critical, "the failure of one node can stop the quorum: see StorageHealthy below")
        }
        QuorumState::Full if quorum.fault_tolerance == 0 && screen.replicas >= 3 => {
            (Severity::Warning, "too few monitors vote yet: check what the operator is waiting for")
        }
        QuorumState::Full => (Severity::Ok, ""),
        QuorumState::Degraded => (Severity::Warning, "the operator heals what it can: see the members below"),
        QuorumState::AtRisk => {
            (Severity::Critical, "one more failure loses the quorum: do not disrupt the other members")
        }
        QuorumState::Lost => (
            Severity::Critical,
            "bring back nodes or volumes of members; if they are gone: kubectl moncluster recover\n\
             a deleted PVC may have left a Released volume: see docs/guides/runbook.md, \"Monitor PVCs are deleted\"",
        ),
        QuorumState::Unknown if !screen.status.bootstrapped => {
            (Severity::Warning, "the first monitor is being created: check the operation and its pod")
        }
        QuorumState::Unknown => (
            Severity::Critical,
            "too few monitors answer the operator: check pods, nodes and network policies",
        ),
    };
    Finding { grade, what, advice: advice.into() }
}

fn operator(screen: &Screen) -> Finding {
    match screen.status.quorum.observed_time {
        Some(at) if screen.now.since(at).as_secs() < 90 => Finding {
            grade: Severity::Ok,
            what: "the operator is updating the status".into(),
            advice: String::new(),
        },
        Some(at) => Finding {
            grade: Severity::Critical,
            what: format!("the operator has not updated the status for {}", screen.ago(at)),
            advice: "check its Deployment: the monitors keep running without it, but nothing is healed"
                .into(),
        },
        None => Finding {
            grade: Severity::Critical,
            what: "the operator has never reconciled this MonCluster".into(),
            advice: "is it installed, and does it watch this namespace?".into(),
        },
    }
}

const fn advice(cause: OutageCause) -> &'static str {
    match cause {
        OutageCause::VolumeLost | OutageCause::StoreCorrupt | OutageCause::AddressLost => {
            "it is replaced immediately, on a spare node or its own"
        }
        OutageCause::NodeDeleted | OutageCause::OutOfService => {
            "it is replaced immediately if there is a spare node; otherwise bring its node back"
        }
        OutageCause::NodeUnreachable => {
            "bring the node back; or delete it, or taint it node.kubernetes.io/out-of-service, to replace it now"
        }
        OutageCause::PodFailing => {
            "it is replaced after healing.replaceAfter.podFailing, or at once by kubectl moncluster replace"
        }
        OutageCause::Drained => "uncordon the node; or kubectl moncluster replace",
        OutageCause::Partitioned => "check the network of its node",
        OutageCause::SyncStalled => "check its log: the store sync makes no progress",
        OutageCause::Synchronizing => "wait: the store sync is in progress",
        OutageCause::Electing => {
            "wait; if this persists, check its log for a hung disk, and the network between it and the others"
        }
        OutageCause::Foreign => "its volume belongs to another cluster: see docs/guides/runbook.md",
    }
}

/// Formats the findings as text.
pub(crate) fn report(findings: &[Finding]) -> String {
    let mut text = String::new();
    for Finding { grade, what, advice } in findings {
        let mark = match grade {
            Severity::Ok => "ok  ",
            Severity::Warning => "look",
            Severity::Critical => "BAD ",
        };
        text.push_str(&format!("{mark}  {what}\n"));
        // An indented line is a command.
        for line in advice.lines() {
            let arrow = if line.starts_with(' ') { "  " } else { "->" };
            text.push_str(&format!("      {arrow} {line}\n"));
        }
    }
    text
}

/// Returns exit code 0, 2 or 3. Code 1 means that the check itself failed.
pub(crate) fn exit_code(findings: &[Finding]) -> u8 {
    match findings.iter().map(|finding| finding.grade).max() {
        None | Some(Severity::Ok) => 0,
        Some(Severity::Warning) => 2,
        Some(Severity::Critical) => 3,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn screen(name: &str) -> Screen {
        let path = format!("{}/testdata/{name}.json", env!("CARGO_MANIFEST_DIR"));
        serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
    }

    fn all(readiness: &Result<(), String>) -> BTreeMap<String, Probe> {
        ["a", "b", "c", "d"]
            .map(|name| (name.into(), Probe { readiness: readiness.clone(), log: None }))
            .into()
    }

    #[test]
    fn a_good_status_does_not_count_if_no_monitor_is_reached() {
        let (mut screen, mut probes) = (screen("full"), all(&Err("no response".into())));
        assert_eq!(exit_code(&diagnose(&screen, &probes)), 3);
        // Kubernetes has not noticed the dead nodes yet.
        screen.pods.iter_mut().for_each(|pod| pod.is_ready = true);
        assert_eq!(exit_code(&diagnose(&screen, &probes)), 2);
        // Only the proxy is closed.
        probes.values_mut().for_each(|probe| probe.log = Some(String::new()));
        assert_eq!(exit_code(&diagnose(&screen, &probes)), 0);
    }

    #[test]
    fn a_closed_http_endpoint_is_explained_from_the_log() {
        let mut probes = all(&Ok(()));
        let log = r#"{"level":"ERROR","fields":{"message":"the http endpoint stays closed: tls.crt has no certificate"}}"#;
        probes.insert("b".into(), Probe { readiness: Err("refused".into()), log: Some(log.into()) });
        let findings = diagnose(&screen("full"), &probes);
        assert!(
            report(&findings).contains("mon.b runs without its HTTP endpoint: tls.crt has no certificate\n")
        );
        assert_eq!(exit_code(&findings), 2);
    }

    #[test]
    fn a_store_in_danger_is_critical_even_with_full_quorum() {
        for (reason, code) in
            [("ClaimDeleted", 3), ("StoreDeleted", 3), ("VolatileStore", 3), ("DiskSlow", 2)]
        {
            let mut screen = screen("full");
            let conditions = &mut screen.status.conditions;
            conditions.retain(|it| it.kind != "StorageHealthy");
            conditions.push(moncluster_api::Condition {
                kind: "StorageHealthy".into(),
                status: moncluster_api::ConditionStatus::False,
                reason: reason.into(),
                message: "the advice".into(),
                ..conditions[0].clone()
            });
            let findings = diagnose(&screen, &all(&Ok(())));
            assert_eq!((exit_code(&findings), report(&findings).matches("the advice").count()), (code, 1));
        }
    }

    #[test]
    fn the_network_is_not_blamed_for_a_monitor_that_does_not_run() {
        let mut screen = screen("full");
        let findings =
            serde_json::json!([{"monitor": "c", "detail": "packets are lost", "remedy": "check its cable"}]);
        let ask = |screen: &Screen| of_monitor(Ok(("a".into(), findings.clone())), &stopped_members(screen));
        assert!(report(&ask(&screen)).contains("cable"));
        let member = screen.status.members.iter_mut().find(|it| it.name.as_str() == "c").unwrap();
        member.out_cause = Some(OutageCause::PodFailing);
        let pod = screen.pods.iter_mut().find(|it| it.member == "c").unwrap();
        pod.problem = Some("its pod has not started".into());
        assert_eq!(ask(&screen), []);
        let shown = report(&diagnose(&screen, &all(&Err("address not allowed".into()))));
        assert!(shown.contains("mon.c is out of quorum: PodFailing; its pod has not started\n"), "{shown}");
    }

    #[test]
    fn exit_code_reflects_severity() {
        for (name, code) in [("full", 0), ("replacing", 2), ("lost", 3), ("new", 2)] {
            let findings = diagnose(&screen(name), &all(&Ok(())));
            assert_eq!(exit_code(&findings), code, "{name}: {findings:#?}");
        }
    }

    #[test]
    fn stale_status_is_critical_even_with_full_quorum() {
        let mut screen = screen("full");
        screen.now = screen.now.after(std::time::Duration::from_secs(600));
        let findings = diagnose(&screen, &all(&Ok(())));
        assert_eq!(exit_code(&findings), 3);
        assert!(report(&findings).contains("not updated the status for 10m"));
    }

    #[test]
    fn readiness_response_is_reported() {
        let readiness = all(&Err("electing, not in quorum".into()));
        assert!(
            report(&diagnose(&screen("replacing"), &readiness))
                .contains("it reports: electing, not in quorum")
        );
    }
}
