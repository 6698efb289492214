//! Requests to the operator: an annotation with the time in it, which the operator carries out once and by its own
//! rules.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use moncluster_api::{
    DeletionPolicy, HealingMode, HoldReason, Moment, MonCluster, Request, RequestResult, Verb, label,
};
use serde_json::json;

use crate::Next;
use crate::args::Ask;
use crate::cluster::Access;
use crate::timeout::limited;

const POLL: Duration = Duration::from_millis(500);
/// How long the operator may take to notice a request.
const TAKEN_UP_WITHIN: Duration = Duration::from_secs(60);
/// A running operator refreshes the status more often than this.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) enum Wish {
    Replace(String),
    StepDown,
    Retry,
}

/// Sends the request.
pub(crate) async fn ask(access: &Access, wish: Wish, how: Ask) -> Result<Next> {
    let cluster = access.cluster().await?;
    let now = Moment::from(Timestamp::now());
    let request = request(&cluster, &wish, now)?;
    let doubts = doubts(&cluster, &request, now);
    let patch = json!({"metadata": {
        "resourceVersion": cluster.metadata.resource_version,
        "annotations": {label::REQUEST: request.to_string()},
    }});
    let params = PatchParams { dry_run: how.dry_run, ..PatchParams::default() };
    let patched = access.clusters().patch(&access.name, &params, &Patch::Merge(&patch)).await;
    patched.context("the request cannot be written: try again, or see whether you may patch MonClusters")?;
    if how.dry_run {
        println!("would ask: {request}");
        for doubt in &doubts {
            println!("would be refused: {doubt}");
        }
        return Ok(Next::Exit(if doubts.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }));
    }
    println!("asked: {request}");
    for doubt in &doubts {
        eprintln!("warning: {doubt}");
    }
    match how.wait {
        true => Ok(Next::FollowRequest(request)),
        false => {
            println!("kubectl moncluster status -w -n {} -c {} shows it", access.namespace, access.name);
            Ok(Next::Exit(ExitCode::SUCCESS))
        }
    }
}

/// The request, with a time later than that of the last one.
fn request(cluster: &MonCluster, wish: &Wish, now: Moment) -> Result<Request> {
    let status = cluster.status.clone().unwrap_or_default();
    let verb = match wish {
        Wish::StepDown => Verb::StepDown,
        Wish::Retry => Verb::Retry,
        Wish::Replace(name) => {
            let name = name.strip_prefix("mon.").unwrap_or(name);
            let known = status.members.iter().find(|member| member.name.as_str() == name);
            let Some(known) = known else {
                let all: Vec<_> = status.members.iter().map(|member| member.name.to_string()).collect();
                bail!("there is no member {name}: members are {}", all.join(", "));
            };
            Verb::Replace(known.name.clone())
        }
    };
    let last = status.request.map(|last| last.asked.after(Duration::from_secs(1)));
    Ok(Request { verb, asked: last.map_or(now, |last| last.max(now)) })
}

/// Why the operator would refuse it now, as far as the status shows.
fn doubts(cluster: &MonCluster, request: &Request, now: Moment) -> Vec<String> {
    let status = cluster.status.clone().unwrap_or_default();
    let mut doubts = stopped(cluster, now);
    if let Some(operation) = &status.operation {
        doubts.push(format!("{} is under way: it is looked at afterwards", operation.summary));
    }
    if !status.quorum.state.holds() {
        doubts.push("there is no quorum".into());
    }
    match &request.verb {
        Verb::StepDown if status.quorum.in_quorum.len() < 2 => {
            doubts.push("there is nobody to hand over to".into());
        }
        Verb::Replace(name) => {
            if status.member(name).is_none_or(|member| member.rank.is_none()) {
                doubts.push(format!("mon.{name} is not in the monmap"));
            }
            let others = status.quorum.in_quorum.iter().filter(|other| *other != name).count();
            if status.quorum.state.holds() && others + 1 < status.quorum.size as usize {
                doubts.push("another member is out of quorum and is healed first".into());
            }
            let advice = status.healing.no_spare_node.as_ref();
            doubts.extend(advice.map(|advice| format!("there is no spare node for a newcomer: {advice}")));
        }
        Verb::Retry if status.rollout.hold.as_ref().is_none_or(|hold| hold.reason != HoldReason::Failed) => {
            doubts.push("the spec is not rolled back".into());
        }
        Verb::StepDown | Verb::Retry => {}
    }
    doubts
}

/// Why the operator would not act on this cluster at all.
pub(crate) fn stopped(cluster: &MonCluster, now: Moment) -> Vec<String> {
    let observed = cluster.status.as_ref().and_then(|status| status.quorum.observed_time);
    let reasons = [
        (cluster.metadata.deletion_timestamp.is_some(), "the MonCluster is being deleted"),
        (cluster.spec.paused, "it is paused: kubectl moncluster resume"),
        (cluster.spec.healing.mode != HealingMode::Automatic, "spec.healing.mode is not Automatic"),
        (
            observed.is_none_or(|at| now.since(at) >= OPERATOR_TIMEOUT),
            "the operator does not update the status: see whether it runs",
        ),
    ];
    reasons.into_iter().filter(|(holds, _)| *holds).map(|(_, text)| text.to_owned()).collect()
}

/// Waits for the end of a request.
pub(crate) async fn follow(access: &Access, request: &Request) -> Result<ExitCode> {
    let asked = tokio::time::Instant::now();
    let mut last = String::new();
    loop {
        let status = limited(access.cluster()).await?.status.unwrap_or_default();
        let ours = status.request.as_ref().filter(|taken| taken.asked >= request.asked);
        match ours.map(|taken| (taken.result, taken.message.clone())) {
            Some((RequestResult::Done, message)) => {
                println!("done: {message}");
                return Ok(ExitCode::SUCCESS);
            }
            Some((RequestResult::Refused, message)) => {
                eprintln!("refused: {message}");
                return Ok(ExitCode::FAILURE);
            }
            Some((RequestResult::Accepted, _)) => {
                let now = status
                    .operation
                    .map_or_else(String::new, |one| format!("{}: {}", one.summary, one.message));
                if now != last {
                    println!("{now}");
                    last = now;
                }
            }
            None if asked.elapsed() > TAKEN_UP_WITHIN => {
                bail!("the operator has not taken it up: see whether it runs, and kubectl moncluster doctor")
            }
            None => {}
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Sets or clears `spec.paused`.
pub(crate) async fn pause(access: &Access, paused: bool, dry_run: bool) -> Result<()> {
    let patch = json!({"spec": {"paused": paused}});
    let params = PatchParams { dry_run, ..PatchParams::default() };
    access.clusters().patch(&access.name, &params, &Patch::Merge(&patch)).await?;
    let would = if dry_run { "would be " } else { "" };
    let what = if paused { "paused: nothing is healed or changed" } else { "resumed" };
    println!("{}/{} {would}{what}", access.namespace, access.name);
    Ok(())
}

/// Sets or clears `spec.hibernate`.
pub(crate) async fn hibernate(access: &Access, hibernate: bool, dry_run: bool) -> Result<()> {
    let patch = json!({"spec": {"hibernate": hibernate}});
    let params = PatchParams { dry_run, ..PatchParams::default() };
    let cluster = access.clusters().patch(&access.name, &params, &Patch::Merge(&patch)).await?;
    ensure!(
        cluster.spec.hibernate == hibernate,
        "the CRD has no spec.hibernate: upgrade the operator's chart"
    );
    let will = if dry_run { "would" } else { "will" };
    let what = if hibernate { "stopped" } else { "started" };
    println!("the monitors of {}/{} {will} be {what}", access.namespace, access.name);
    for reason in stopped(&cluster, Timestamp::now().into()) {
        eprintln!("warning: {reason}");
    }
    Ok(())
}

/// Takes the operator's finalizer off.
pub(crate) async fn release(access: &Access, dry_run: bool) -> Result<()> {
    let cluster = access.cluster().await?;
    let patch = json!({"metadata": {
        "resourceVersion": cluster.metadata.resource_version,
        "finalizers": released(&cluster)?,
    }});
    let params = PatchParams { dry_run, ..PatchParams::default() };
    access.clusters().patch(&access.name, &params, &Patch::Merge(&patch)).await?;
    let would = if dry_run { "would be " } else { "" };
    println!("{}/{} {would}released: its volumes and keys stay", access.namespace, access.name);
    Ok(())
}

/// The finalizers that are left.
fn released(cluster: &MonCluster) -> Result<Vec<String>> {
    if cluster.spec.deletion_policy == DeletionPolicy::Delete {
        bail!(
            "its deletionPolicy is Delete, and the operator would delete its volumes first: let one run, or change the \
             policy to Retain"
        );
    }
    let mut left = cluster.metadata.finalizers.clone().unwrap_or_default();
    left.retain(|finalizer| finalizer != label::FINALIZER);
    Ok(left)
}

#[cfg(test)]
mod tests {
    use moncluster_api::{MemberStatus, MonClusterSpec, MonClusterStatus, QuorumState, RequestStatus};

    use super::*;

    fn cluster() -> MonCluster {
        let mut cluster = MonCluster::new("sample", MonClusterSpec::default());
        let members = ["a", "b", "c"]
            .map(|name| MemberStatus { rank: Some(0), ..MemberStatus::new(name.parse().unwrap()) });
        let mut status = MonClusterStatus { members: members.to_vec(), ..MonClusterStatus::default() };
        status.quorum.state = QuorumState::Full;
        status.quorum.in_quorum = ["a", "b", "c"].map(|name| name.parse().unwrap()).to_vec();
        status.quorum.size = 3;
        status.quorum.observed_time = Some(Moment::from_unix_seconds(1_800_000_000));
        cluster.status = Some(status);
        cluster
    }

    #[test]
    fn only_members_can_be_replaced_and_times_only_grow() {
        let mut cluster = cluster();
        let now = Moment::from_unix_seconds(1_800_000_000);
        let made = request(&cluster, &Wish::Replace("mon.b".into()), now).unwrap();
        assert_eq!(made.to_string(), format!("replace:b:{now}"));
        assert!(
            request(&cluster, &Wish::Replace("x".into()), now).unwrap_err().to_string().contains("a, b, c")
        );
        let last = RequestStatus {
            asked: now,
            request: made.to_string(),
            result: RequestResult::Done,
            message: String::new(),
        };
        cluster.status.as_mut().unwrap().request = Some(last);
        assert!(request(&cluster, &Wish::StepDown, now).unwrap().asked > now);
    }

    #[test]
    fn only_what_keeps_its_data_is_released() {
        let mut cluster = cluster();
        cluster.metadata.finalizers = Some(vec!["other".into(), label::FINALIZER.into()]);
        assert_eq!(released(&cluster).unwrap(), ["other"]);
        cluster.spec.deletion_policy = DeletionPolicy::Delete;
        assert!(released(&cluster).is_err());
    }

    #[test]
    fn doubts_are_what_the_operator_would_say() {
        let mut cluster = cluster();
        let now = Moment::from_unix_seconds(1_800_000_000);
        let wish = request(&cluster, &Wish::Replace("b".into()), now).unwrap();
        assert!(doubts(&cluster, &wish, now).is_empty());
        assert_eq!(doubts(&cluster, &wish, now.after(OPERATOR_TIMEOUT)).len(), 1);
        assert_eq!(doubts(&cluster, &request(&cluster, &Wish::Retry, now).unwrap(), now).len(), 1);
        cluster.spec.paused = true;
        let status = cluster.status.as_mut().unwrap();
        status.quorum.state = QuorumState::AtRisk;
        status.quorum.in_quorum.pop();
        assert_eq!(doubts(&cluster, &wish, now).len(), 2);
        cluster.spec.healing.mode = HealingMode::ObserveOnly;
        cluster.status.as_mut().unwrap().healing.no_spare_node = Some("add a node".into());
        assert_eq!(doubts(&cluster, &wish, now).len(), 4);
    }
}
