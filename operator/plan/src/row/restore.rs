//! Part of `Row::Recover`: a MonRecovery names a backup. It does not start while any store may be newer.

use std::time::Duration;

use moncluster_api::{MemberName, OperationKind, OperationResult};

use super::recover::CannotStart::{self, Failed, Waiting};
use crate::decision::{Reason, Row};
use crate::observation::RecoveryFact;
use crate::operation::restore::{FROM_BACKUP, STORES_LOST, has_target};
use crate::planner::{Choice, Planner, Start};
use crate::view::LEADERLESS_TIMEOUT;

/// After this time the restore is reported as late. It is never aborted for being late.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(1800);
/// Delay before a new MonCluster tries its backup again.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// Validates a MonRecovery of a cluster that has no quorum.
pub(super) fn check(p: &Planner<'_>, request: &RecoveryFact, backup: &str) -> Result<(), CannotStart> {
    let view = &p.view;
    // Names are never reused, so this also keeps an old MonRecovery from restoring its backup again.
    if view.voters.is_empty() || !view.voters.iter().all(|name| request.lost.contains(name)) {
        let all: Vec<_> = view.voters.iter().map(ToString::to_string).collect();
        return Err(Failed(format!(
            "a backup is restored only if every store is lost: name all of {} as lost, or recover without a backup",
            all.join(", ")
        )));
    }
    let fsid = p.status.fsid.as_deref().unwrap_or_default();
    if !backup.contains(&format!("_{fsid}_")) || backup.contains('/') {
        return Err(Failed(format!(
            "{backup} is not the file name of a backup of cluster {fsid}: see kubectl moncluster backup list"
        )));
    }
    if let Some((name, _)) = view.answers().find(|(name, _)| view.is_voter(name)) {
        return Err(Waiting(format!(
            "mon.{name} answers, and its store is newer than a backup: recover without a backup, or stop it permanently"
        )));
    }
    if !has_target(p) {
        return Err(Waiting(
            "set spec.backup of the MonCluster to the PVC or S3 bucket with the backup".into(),
        ));
    }
    let since = p.status.quorum.leaderless_since.unwrap_or_else(|| p.now());
    match p.now().since(since) >= LEADERLESS_TIMEOUT && p.can_begin() {
        true => Ok(()),
        false => Err(Waiting("waiting until it is certain that there is no quorum".into())),
    }
}

pub(super) fn begin(p: &mut Planner<'_>, request: &RecoveryFact, backup: &str) -> Choice {
    let lost = p
        .status
        .members
        .iter()
        .filter(|it| p.view.is_voter(&it.name) && it.expose == p.view.cluster.expose());
    let mut addresses: Vec<_> = lost.filter_map(|member| member.address.clone()).collect();
    // An earlier restore may have left some.
    let earlier = p.status.reserved_addresses.iter().filter(|it| !addresses.contains(it)).cloned();
    addresses.extend(earlier.collect::<Vec<_>>());
    addresses.truncate(if request.new_addresses { 0 } else { 9 });
    p.status.reserved_addresses = addresses;
    let name = p.allocate_member();
    let text = format!("restoring mon.{name} from {backup}, by MonRecovery {}", request.name);
    p.emit_event(Reason::RecoveryStarted, Some(&name), text);
    let choice = start(p, name, STORES_LOST);
    if let Some(operation) = &mut p.status.operation {
        operation.id.clone_from(&request.uid);
    }
    choice
}

/// Starts a new MonCluster from a backup. It never starts empty instead.
pub(super) fn begin_new_cluster(p: &mut Planner<'_>, backup: &str) -> Choice {
    let is_fsid = |part: &&str| part.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let failed = p
        .status
        .history
        .first()
        .filter(|it| it.reason == FROM_BACKUP && it.result == OperationResult::Aborted);
    let failed = failed
        .filter(|it| p.now().since(it.started_time) < Duration::from_secs(it.duration_seconds) + RETRY_DELAY);
    let why = match (backup.split('_').find(is_fsid).filter(|_| !backup.contains('/')), failed) {
        (None, _) => format!("spec.backup.restoreFrom is {backup}, which is not the file name of a backup"),
        _ if !has_target(p) => "set the PVC or S3 bucket of spec.backup.restoreFrom in spec.backup".into(),
        (_, Some(failed)) => failed.message.clone(),
        (Some(fsid), None) => {
            (p.status.bootstrapped, p.status.fsid) = (true, Some(fsid.into()));
            let name = p.allocate_member();
            p.emit_event(Reason::RecoveryStarted, Some(&name), format!("restoring mon.{name} from {backup}"));
            return start(p, name, FROM_BACKUP);
        }
    };
    p.block(Reason::HealingSuspended, None, why);
    p.idle(Row::Bootstrap)
}

fn start(p: &mut Planner<'_>, name: MemberName, reason: &str) -> Choice {
    let start = Start {
        kind: OperationKind::Recover,
        target: name.clone(),
        replacement: None,
        reason,
        timeout: RESTORE_TIMEOUT,
        pod_uid: None,
    };
    let choice = p.begin(Row::Recover, start);
    if let Some(operation) = &mut p.status.operation {
        operation.survivors = vec![name];
    }
    choice
}
