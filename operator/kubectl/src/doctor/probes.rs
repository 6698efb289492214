//! Checks the status against the monitors themselves. It stays as it is when the operator dies with them.

use std::collections::BTreeMap;

use moncluster_api::{MemberStatus, majority};

use super::{Finding, Severity};
use crate::screen::Screen;

/// What the plugin has learned from a monitor.
#[derive(Debug, Clone)]
pub(crate) struct Probe {
    /// The response to `/readyz`, or why there is none.
    pub(crate) readiness: Result<(), String>,
    /// The end of its log, if its kubelet has answered.
    pub(crate) log: Option<String>,
}

pub(super) fn diagnose(screen: &Screen, probes: &BTreeMap<String, Probe>) -> Vec<Finding> {
    let mut findings: Vec<_> =
        probes.iter().filter_map(|(name, probe)| closed_endpoint(name, probe)).collect();
    let is_pod_ready = |name: &str| screen.pods.iter().any(|pod| pod.member == name && pod.is_ready);
    // A live kubelet probes `/readyz` every second.
    let is_reached = |name: &str| {
        probes.get(name).is_some_and(|it| it.readiness.is_ok() || (it.log.is_some() && is_pod_ready(name)))
    };
    let in_quorum = screen.status.members.iter().filter(|member| member.in_quorum);
    let missing: Vec<&MemberStatus> = in_quorum.filter(|member| !is_reached(member.name.as_str())).collect();
    let Some(first) = missing.first() else { return findings };
    let down = missing.iter().filter(|member| !is_pod_ready(member.name.as_str())).count();
    let left = screen.status.quorum.in_quorum.len().saturating_sub(down);
    let names: Vec<_> = missing.iter().map(|member| format!("mon.{}", member.name)).collect();
    let why = probes
        .get(first.name.as_str())
        .and_then(|it| it.readiness.as_ref().err())
        .map_or("it has no pod", String::as_str);
    findings.push(Finding {
        grade: if down > 0 && left < majority(screen.replicas) as usize {
            Severity::Critical
        } else {
            Severity::Warning
        },
        what: format!(
            "the status has {} in quorum, but the plugin cannot confirm that: {why}",
            names.join(", ")
        ),
        advice: "check kubectl get nodes and the monitors' pods, and that you may get pods/proxy or pods/log"
            .into(),
    });
    findings
}

/// The monitor logs this once for each reason, and keeps running.
fn closed_endpoint(name: &str, probe: &Probe) -> Option<Finding> {
    let mut lines = probe.log.as_ref().filter(|_| probe.readiness.is_err())?.lines().rev();
    let line = lines
        .find(|line| line.contains("the http endpoint stays closed: ") || line.contains("serving http"))?;
    let entry: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
    let message = entry["message"].as_str().or_else(|| entry["fields"]["message"].as_str()).unwrap_or(line);
    Some(Finding {
        grade: Severity::Warning,
        what: format!(
            "mon.{name} runs without its HTTP endpoint: {}",
            message.split_once("stays closed: ")?.1
        ),
        advice: "correct spec.config; or delete the Secret NAME-mon-tls, which the operator creates again"
            .into(),
    })
}
