//! `kubectl moncluster recover`: after a majority is permanently lost, lists the surviving members and creates a
//! MonRecovery.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use jiff::Timestamp;
use kube::api::PostParams;
use moncluster_api::{
    MemberName, MemberState, MonCluster, MonRecovery, MonRecoverySpec, MonRecoveryStatus, RecoveryPhase,
};

use crate::args::RequestOptions;
use crate::cluster::ClusterClient;
use crate::timeout::with_api_timeout;
use crate::{Next, change};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for the operator to pick up the MonRecovery. It observes every cluster more often than this.
const PICKUP_TIMEOUT: Duration = Duration::from_secs(90);

/// Creates a MonRecovery. Without `lost` or `new_addresses`, only prints the recovery options.
pub(crate) async fn recover(
    access: &ClusterClient,
    lost: &[String],
    new_addresses: bool,
    backup: Option<String>,
    options: RequestOptions,
) -> Result<Next> {
    let cluster = access.cluster().await?;
    if lost.is_empty() && !new_addresses {
        print!("{}", describe_options(&cluster));
        return Ok(Next::Exit(ExitCode::SUCCESS));
    }
    let name = format!("{}-{}", access.name, Timestamp::now().strftime("%Y%m%d-%H%M%S"));
    let spec = recovery_spec(&cluster, &access.name, lost, new_addresses)?;
    let recovery = MonRecovery::new(&name, MonRecoverySpec { backup, ..spec });
    let params = PostParams { dry_run: options.dry_run, ..PostParams::default() };
    let created = access.recoveries().create(&params, &recovery).await;
    created.context(
        "cannot create the MonRecovery: check that its CRD is installed and that you may create one",
    )?;
    if options.dry_run {
        println!("monrecovery/{name} would be created");
        let mut doubts = change::inactivity_reasons(&cluster, Timestamp::now().into());
        if cluster.status.as_ref().is_some_and(|status| status.quorum.state.has_quorum()) {
            doubts.push("there is a quorum".into());
        }
        for doubt in &doubts {
            println!("would not be carried out: {doubt}");
        }
        return Ok(Next::Exit(if doubts.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }));
    }
    println!("monrecovery/{name} created");
    match options.wait {
        true => Ok(Next::FollowRecovery(name)),
        false => {
            println!("follow it with: kubectl get monrecovery -n {} {name} -w", access.namespace);
            Ok(Next::Exit(ExitCode::SUCCESS))
        }
    }
}

/// Builds the MonRecovery's spec. Fails if a name is not a member.
fn recovery_spec(
    cluster: &MonCluster,
    name: &str,
    lost: &[String],
    new_addresses: bool,
) -> Result<MonRecoverySpec> {
    let members = cluster.status.iter().flat_map(|status| &status.members);
    let own = members.filter(|member| member.rank.is_some()).map(|member| &member.name);
    let members: Vec<&MemberName> = own.chain(&cluster.spec.external_members).collect();
    let known = |name: &String| {
        let name = name.strip_prefix("mon.").unwrap_or(name);
        members.iter().find(|member| member.as_str() == name).map(|member| (*member).clone()).with_context(
            || {
                let all: Vec<_> = members.iter().map(ToString::to_string).collect();
                format!("there is no member {name}: members are {}", all.join(", "))
            },
        )
    };
    let lost = lost.iter().map(known).collect::<Result<_>>()?;
    Ok(MonRecoverySpec { cluster: name.into(), lost, new_addresses, backup: None })
}

/// Describes the members' state and the recovery options for the administrator.
fn describe_options(cluster: &MonCluster) -> String {
    let status = cluster.status.clone().unwrap_or_default();
    if status.quorum.state.has_quorum() {
        return format!("there is a quorum ({}): nothing to recover\n", status.quorum.summary);
    }
    let mut text = format!("quorum {}: {}\n", status.quorum.state, status.quorum.summary);
    let (mut out, mut left) = (Vec::new(), Vec::new());
    for member in status.members.iter().filter(|member| member.rank.is_some()) {
        let newest = member.paxos.map_or(0, |paxos| paxos.last_committed);
        let cause = member.out_cause.map_or_else(String::new, |cause| format!(", {cause}"));
        let name = &member.name;
        match member.state {
            MemberState::Unreachable => {
                text.push_str(&format!(
                    "  mon.{name} does not answer{cause}; its last observed Paxos version is {newest}\n"
                ));
                out.push(name.to_string());
            }
            MemberState::Leader
            | MemberState::Peon
            | MemberState::Electing
            | MemberState::Probing
            | MemberState::Synchronizing
            | MemberState::Learner => {
                text.push_str(&format!("  mon.{name} answers, and is at Paxos version {newest}\n"));
                left.push(format!("mon.{name}"));
            }
        }
    }
    if left.is_empty() || out.is_empty() {
        text.push_str(
            "Cannot distinguish lost from surviving members: restore nodes and volumes, and run kubectl moncluster doctor\n",
        );
        if let Some(newest) =
            status.backup.as_ref().and_then(|it| it.backups.last()).filter(|_| left.is_empty())
        {
            out.extend(cluster.spec.external_members.iter().map(ToString::to_string));
            text.push_str(&format!(
        "Only if every store is permanently lost, restore a backup (docs/guides/runbook.md):\n  kubectl moncluster recover --lost {} --backup {} --wait\n",
        out.join(","), newest.name
    ));
        }
        return text;
    }
    for name in &cluster.spec.external_members {
        text.push_str(&format!("  mon.{name} is external: a recovery must list it as lost, too\n"));
        out.push(name.to_string());
    }
    text.push_str(&format!(
        "Restore as many members as you can: then no data is lost. Only if {} are permanently lost and never run again, {} can continue \
         with the remaining data:\n  kubectl moncluster recover --lost {} --wait\n",
        out.iter().map(|name| format!("mon.{name}")).collect::<Vec<_>>().join(", "),
        left.join(", "),
        out.join(",")
    ));
    text
}

/// Waits until a recovery has finished.
pub(crate) async fn follow(access: &ClusterClient, name: &str) -> Result<ExitCode> {
    let started = tokio::time::Instant::now();
    let mut last = None;
    loop {
        let found = with_api_timeout(async { Ok(access.recoveries().get_opt(name).await?) }).await?;
        let Some(recovery) = found else { bail!("monrecovery/{name} was deleted") };
        if recovery.status != last
            && let Some(MonRecoveryStatus { phase, message, .. }) = &recovery.status
        {
            println!("{phase:?}: {message}");
        }
        match recovery.status.as_ref().map(|status| status.phase) {
            Some(RecoveryPhase::Succeeded) => return Ok(ExitCode::SUCCESS),
            Some(RecoveryPhase::Failed) => return Ok(ExitCode::FAILURE),
            None if started.elapsed() > PICKUP_TIMEOUT => {
                bail!(
                    "the operator has not picked up the MonRecovery: check that it is running, and run kubectl moncluster doctor"
                )
            }
            Some(RecoveryPhase::Waiting | RecoveryPhase::Running) | None => {}
        }
        last = recovery.status;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use moncluster_api::{MemberStatus, MonClusterSpec, MonClusterStatus, QuorumState};

    use super::*;

    fn cluster() -> MonCluster {
        let mut cluster = MonCluster::new("sample", MonClusterSpec::default());
        let member = |(rank, (name, state)): (usize, (&str, MemberState))| {
            let mut member = MemberStatus::new(name.parse().unwrap());
            (member.rank, member.state) = (u32::try_from(rank).ok(), state);
            member
        };
        let states =
            [("a", MemberState::Electing), ("b", MemberState::Unreachable), ("c", MemberState::Unreachable)];
        let members = states.into_iter().enumerate().map(member).collect();
        let mut status = MonClusterStatus { members, ..MonClusterStatus::default() };
        status.quorum.state = QuorumState::Lost;
        cluster.status = Some(status);
        cluster
    }

    #[test]
    fn options_list_survivors_and_the_command() {
        let mut cluster = cluster();
        let text = describe_options(&cluster);
        assert!(text.contains("mon.a can continue") && text.contains("--lost b,c"), "{text}");
        cluster.status.as_mut().unwrap().quorum.state = QuorumState::Degraded;
        assert!(describe_options(&cluster).contains("nothing to recover"));
    }

    #[test]
    fn only_members_can_be_named_as_lost() {
        let made = recovery_spec(&cluster(), "sample", &["mon.b".into(), "c".into()], false).unwrap();
        assert_eq!((made.cluster.as_str(), made.lost.len()), ("sample", 2));
        assert!(
            recovery_spec(&cluster(), "sample", &["x".into()], false)
                .unwrap_err()
                .to_string()
                .contains("a, b, c")
        );
    }
}
