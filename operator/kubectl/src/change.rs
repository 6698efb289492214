//! Requests to the operator. A request is a timestamped annotation, which the operator validates and executes once.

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
use crate::args::RequestOptions;
use crate::cluster::ClusterClient;
use crate::timeout::with_api_timeout;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for the operator to pick up a request.
const PICKUP_TIMEOUT: Duration = Duration::from_secs(60);
/// A running operator refreshes the status more often than this.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(90);
pub(crate) const STALE_STATUS: &str = "the operator does not update the status: check that it is running";

pub(crate) enum RequestKind {
    Replace(String),
    StepDown,
    Retry,
}

/// Sends the request.
pub(crate) async fn send_request(
    access: &ClusterClient,
    kind: RequestKind,
    options: RequestOptions,
) -> Result<Next> {
    let cluster = access.cluster().await?;
    let now = Moment::from(Timestamp::now());
    let request = build_request(&cluster, &kind, now)?;
    let doubts = rejection_reasons(&cluster, &request, now);
    let patch = json!({"metadata": {
        "resourceVersion": cluster.metadata.resource_version,
        "annotations": {label::REQUEST: request.to_string()},
    }});
    let params = PatchParams { dry_run: options.dry_run, ..PatchParams::default() };
    let patched = access.clusters().patch(&access.name, &params, &Patch::Merge(&patch)).await;
    patched.context("cannot write the request: retry, or check that you may patch MonClusters")?;
    if options.dry_run {
        println!("would request: {request}");
        for doubt in &doubts {
            println!("would be rejected: {doubt}");
        }
        return Ok(Next::Exit(if doubts.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }));
    }
    println!("requested: {request}");
    for doubt in &doubts {
        eprintln!("warning: {doubt}");
    }
    match options.wait {
        true => Ok(Next::FollowRequest(request)),
        false => {
            println!(
                "follow it with: kubectl moncluster status -w -n {} -c {}",
                access.namespace, access.name
            );
            Ok(Next::Exit(ExitCode::SUCCESS))
        }
    }
}

/// Builds the request, with a timestamp later than that of the previous one.
fn build_request(cluster: &MonCluster, kind: &RequestKind, now: Moment) -> Result<Request> {
    let status = cluster.status.clone().unwrap_or_default();
    let verb = match kind {
        RequestKind::StepDown => Verb::StepDown,
        RequestKind::Retry => Verb::Retry,
        RequestKind::Replace(name) => {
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
    Ok(Request { verb, requested_at: last.map_or(now, |last| last.max(now)) })
}

/// Returns the reasons why the operator would reject the request now, as far as the status shows.
fn rejection_reasons(cluster: &MonCluster, request: &Request, now: Moment) -> Vec<String> {
    let status = cluster.status.clone().unwrap_or_default();
    let mut doubts = inactivity_reasons(cluster, now);
    if let Some(operation) = &status.operation {
        doubts.push(format!("{} is in progress: the request is handled afterwards", operation.summary));
    }
    if !status.quorum.state.has_quorum() {
        doubts.push("there is no quorum".into());
    }
    match &request.verb {
        Verb::StepDown if status.quorum.in_quorum.len() < 2 => {
            doubts.push("no other member is in quorum to take over".into());
        }
        Verb::Replace(name) => {
            if status.member(name).is_none_or(|member| member.rank.is_none()) {
                doubts.push(format!("mon.{name} is not in the monmap"));
            }
            let others = status.quorum.in_quorum.iter().filter(|other| *other != name).count();
            if status.quorum.state.has_quorum() && others + 1 < status.quorum.size as usize {
                doubts.push("another member is out of quorum and is healed first".into());
            }
            // Otherwise the member may give its own node to the new one.
            let keeps_node = status.member(name).is_none_or(|member| match member.out_cause {
                Some(cause) => cause.is_node_failure(),
                None => status.quorum.size < 3,
            });
            let advice = status.healing.no_spare_node.as_ref().filter(|_| keeps_node);
            doubts.extend(advice.map(|advice| format!("there is no spare node for a new member: {advice}")));
        }
        Verb::Retry if status.rollout.hold.as_ref().is_none_or(|hold| hold.reason != HoldReason::Failed) => {
            doubts.push("the spec is not rolled back".into());
        }
        Verb::StepDown | Verb::Retry => {}
    }
    doubts
}

/// Returns the reasons why the operator would not act on this cluster at all.
pub(crate) fn inactivity_reasons(cluster: &MonCluster, now: Moment) -> Vec<String> {
    let reasons = [
        (cluster.metadata.deletion_timestamp.is_some(), "the MonCluster is being deleted"),
        (cluster.spec.paused, "the MonCluster is paused: run kubectl moncluster resume"),
        (cluster.spec.healing.mode != HealingMode::Automatic, "spec.healing.mode is not Automatic"),
        (is_status_stale(cluster, now), STALE_STATUS),
    ];
    reasons.into_iter().filter(|(holds, _)| *holds).map(|(_, text)| text.to_owned()).collect()
}

/// Returns whether the operator has stopped updating the status.
pub(crate) fn is_status_stale(cluster: &MonCluster, now: Moment) -> bool {
    let observed = cluster.status.as_ref().and_then(|status| status.quorum.observed_time);
    observed.is_none_or(|at| now.since(at) >= OPERATOR_TIMEOUT)
}

/// Waits until a request has finished.
pub(crate) async fn follow(access: &ClusterClient, request: &Request) -> Result<ExitCode> {
    let started = tokio::time::Instant::now();
    let mut last = String::new();
    loop {
        let status = with_api_timeout(access.cluster()).await?.status.unwrap_or_default();
        let handled = status.request.as_ref().filter(|taken| taken.asked >= request.requested_at);
        match handled.map(|taken| (taken.result, taken.message.clone())) {
            Some((RequestResult::Done, message)) => {
                println!("done: {message}");
                return Ok(ExitCode::SUCCESS);
            }
            Some((RequestResult::Refused, message)) => {
                eprintln!("rejected: {message}");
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
            None if started.elapsed() > PICKUP_TIMEOUT => {
                bail!(
                    "the operator has not picked up the request: check that it is running, and run kubectl moncluster doctor"
                )
            }
            None => {}
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Sets or clears `spec.paused`.
pub(crate) async fn pause(access: &ClusterClient, paused: bool, dry_run: bool) -> Result<()> {
    let patch = json!({"spec": {"paused": paused}});
    let params = PatchParams { dry_run, ..PatchParams::default() };
    access.clusters().patch(&access.name, &params, &Patch::Merge(&patch)).await?;
    let would = if dry_run { "would be " } else { "" };
    let what = if paused { "paused: nothing is healed or changed" } else { "resumed" };
    println!("{}/{} {would}{what}", access.namespace, access.name);
    Ok(())
}

/// Sets or clears `spec.hibernate`.
pub(crate) async fn hibernate(access: &ClusterClient, hibernate: bool, dry_run: bool) -> Result<()> {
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
    for reason in inactivity_reasons(&cluster, Timestamp::now().into()) {
        eprintln!("warning: {reason}");
    }
    Ok(())
}

/// Removes the operator's finalizers.
pub(crate) async fn release(access: &ClusterClient, dry_run: bool) -> Result<()> {
    let cluster = access.cluster().await?;
    let patch = json!({"metadata": {
        "resourceVersion": cluster.metadata.resource_version,
        "finalizers": remaining_finalizers(&cluster)?,
    }});
    let params = PatchParams { dry_run, ..PatchParams::default() };
    // A user who may not read CephStorages can still release the MonCluster.
    if let Ok(Some(storage)) = access.storage().await
        && let Some(finalizers) = storage
            .metadata
            .finalizers
            .as_ref()
            .filter(|all| all.iter().any(|it| it == label::VOLUMES_FINALIZER))
    {
        let left: Vec<_> = finalizers.iter().filter(|it| *it != label::VOLUMES_FINALIZER).collect();
        let patch =
            json!({"metadata": {"resourceVersion": storage.metadata.resource_version, "finalizers": left}});
        let name = storage.metadata.name.as_deref().unwrap_or_default();
        access.storages().patch(name, &params, &Patch::Merge(&patch)).await?;
    }
    access.clusters().patch(&access.name, &params, &Patch::Merge(&patch)).await?;
    let would = if dry_run { "would be " } else { "" };
    println!("{}/{} {would}released: its volumes and keys are kept", access.namespace, access.name);
    Ok(())
}

/// Returns the finalizers without the operator's. Fails if the deletion policy is `Delete`.
fn remaining_finalizers(cluster: &MonCluster) -> Result<Vec<String>> {
    if cluster.spec.deletion_policy == DeletionPolicy::Delete {
        bail!(
            "its deletionPolicy is Delete, and the operator would delete its volumes first: start the operator, or change the \
             policy to Retain"
        );
    }
    let mut left = cluster.metadata.finalizers.clone().unwrap_or_default();
    left.retain(|finalizer| finalizer != label::FINALIZER && finalizer != label::VOLUMES_FINALIZER);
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
    fn only_members_can_be_replaced_and_timestamps_increase() {
        let mut cluster = cluster();
        let now = Moment::from_unix_seconds(1_800_000_000);
        let made = build_request(&cluster, &RequestKind::Replace("mon.b".into()), now).unwrap();
        assert_eq!(made.to_string(), format!("replace:b:{now}"));
        assert!(
            build_request(&cluster, &RequestKind::Replace("x".into()), now)
                .unwrap_err()
                .to_string()
                .contains("a, b, c")
        );
        let last = RequestStatus {
            asked: now,
            request: made.to_string(),
            result: RequestResult::Done,
            message: String::new(),
        };
        cluster.status.as_mut().unwrap().request = Some(last);
        assert!(build_request(&cluster, &RequestKind::StepDown, now).unwrap().requested_at > now);
    }

    #[test]
    fn release_requires_the_retain_policy() {
        let mut cluster = cluster();
        cluster.metadata.finalizers =
            Some(vec!["other".into(), label::FINALIZER.into(), label::VOLUMES_FINALIZER.into()]);
        assert_eq!(remaining_finalizers(&cluster).unwrap(), ["other"]);
        cluster.spec.deletion_policy = DeletionPolicy::Delete;
        assert!(remaining_finalizers(&cluster).is_err());
    }

    #[test]
    fn rejection_reasons_match_the_operator() {
        let mut cluster = cluster();
        let now = Moment::from_unix_seconds(1_800_000_000);
        let replace = build_request(&cluster, &RequestKind::Replace("b".into()), now).unwrap();
        assert!(rejection_reasons(&cluster, &replace, now).is_empty());
        assert_eq!(rejection_reasons(&cluster, &replace, now.after(OPERATOR_TIMEOUT)).len(), 1);
        assert_eq!(
            rejection_reasons(&cluster, &build_request(&cluster, &RequestKind::Retry, now).unwrap(), now)
                .len(),
            1
        );
        cluster.spec.paused = true;
        let status = cluster.status.as_mut().unwrap();
        status.quorum.state = QuorumState::AtRisk;
        status.quorum.in_quorum.pop();
        assert_eq!(rejection_reasons(&cluster, &replace, now).len(), 2);
        cluster.spec.healing.mode = HealingMode::ObserveOnly;
        cluster.status.as_mut().unwrap().healing.no_spare_node = Some("add a node".into());
        assert_eq!(rejection_reasons(&cluster, &replace, now).len(), 3);
        cluster.status.as_mut().unwrap().members[1].out_cause = Some(moncluster_api::OutageCause::Drained);
        assert_eq!(rejection_reasons(&cluster, &replace, now).len(), 4);
    }
}
