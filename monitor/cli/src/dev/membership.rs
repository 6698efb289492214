//! Membership changes in a development cluster.

use std::time::{Duration, Instant};

use mon_client::{Client, CommandReply, Target};
use mon_types::entity::{EntityName, EntityType};
use serde_json::{Value, json};

use crate::dev::cluster::Cluster;
use crate::dev::files::{self, file_error};
use crate::dev::process::{self, POLL_INTERVAL, Signal};
use crate::dev::progress::Step;
use crate::dev::status::{MemberState, all_in_quorum, wait};
use crate::dev::up::{create_data_dir, initial_monmap, start};
use mon_daemon::exit::{Exit, Failed};

const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Adds a voter. It starts with the other monitors' addresses, syncs, and requests to join.
pub(crate) fn add(cluster: &mut Cluster) -> Result<(), Failed> {
    let monmap = initial_monmap(cluster)?;
    let member = cluster.next_member();
    create_data_dir(cluster, &member, &monmap)?;
    cluster.members.push(member.clone());
    files::save(cluster)?;
    start(cluster, &member)?;
    wait(cluster, &format!("waiting for mon.{} to join", member.name), STEP_TIMEOUT, all_in_quorum)?;
    Ok(())
}

/// Removes a voter from the monmap, then stops its process and deletes its data.
pub(crate) fn remove(cluster: &mut Cluster, name: &str) -> Result<(), Failed> {
    let member = cluster.member(name)?.clone();
    let what = format!("removing mon.{}", member.name);
    command(cluster, &what, &json!({ "prefix": "mon rm", "name": member.name }))?;
    purge_member(cluster, &member.name)
}

/// Replaces a member. The new one follows as a learner until it is in sync, then the two are swapped in one monmap
/// epoch.
pub(crate) fn replace(cluster: &mut Cluster, old: &str) -> Result<(), Failed> {
    let old = cluster.member(old)?.clone();
    let monmap = initial_monmap(cluster)?;
    let mut new = cluster.next_member();
    new.learner = true;
    let what = format!("announcing mon.{} as a learner", new.name);
    let addr = format!("v2:{}/0", new.socket());
    command(cluster, &what, &json!({ "prefix": "mon learner add", "name": new.name, "addr": addr }))?;
    create_data_dir(cluster, &new, &monmap)?;
    cluster.members.push(new.clone());
    files::save(cluster)?;
    start(cluster, &new)?;

    // Only the new member's state matters: the old one may be dead, which is why it is being replaced.
    let follows = |states: &[MemberState]| {
        states.iter().any(|state| state.name == new.name && state.state == "learner")
    };
    wait_for_one(cluster, &new.name, &format!("waiting for mon.{} to sync", new.name), follows)?;
    let what = format!("replacing mon.{} with mon.{}", old.name, new.name);
    command(cluster, &what, &json!({ "prefix": "mon replace", "voter": old.name, "learner": new.name }))?;
    for member in cluster.members.iter_mut().filter(|member| member.name == new.name) {
        member.learner = false;
    }
    purge_member(cluster, &old.name)?;
    wait(cluster, "waiting for the quorum", STEP_TIMEOUT, all_in_quorum)?;
    Ok(())
}

/// Stops the process of a removed member, deletes its data, and drops it from `dev.json`.
fn purge_member(cluster: &mut Cluster, name: &str) -> Result<(), Failed> {
    let member = cluster.member(name)?.clone();
    // A monitor exits when it learns of its removal, but not while it is stopped by SIGSTOP.
    let _ = process::signal(cluster, &member, Signal::Cont);
    let members = [member];
    for member in process::wait_for_exit(cluster, &members, Duration::from_secs(3)) {
        let _ = process::signal(cluster, member, Signal::Kill);
    }
    process::expect_exit(cluster, &members)?;
    let [member] = members;
    let data = cluster.data(&member);
    if data.exists() {
        std::fs::remove_dir_all(&data).map_err(|error| file_error("delete", &data, &error))?;
    }
    cluster.members.retain(|other| other.name != member.name);
    files::save(cluster)?;
    eprintln!("mon.{} removed and its data deleted", member.name);
    Ok(())
}

/// Like [`wait`], but for one member only, because the others may be dead.
fn wait_for_one(
    cluster: &Cluster,
    name: &str,
    what: &str,
    holds: impl FnMut(&[MemberState]) -> bool,
) -> Result<Vec<MemberState>, Failed> {
    let mut only = cluster.clone();
    only.members.retain(|member| member.name == name);
    wait(&only, what, STEP_TIMEOUT, holds)
}

/// Runs a Ceph CLI command as client.admin, and retries on EAGAIN and EBUSY.
fn command(cluster: &Cluster, what: &str, command: &Value) -> Result<(), Failed> {
    let step = Step::start(what);
    let failed = |why: String| Failed::new(Exit::Failure, format!("{what}: {why}"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| failed(error.to_string()))?;
    let admin = EntityName::new(EntityType::Client, "admin");
    let target = Target::from_conf(&cluster.conf(), admin, Some(&cluster.admin_keyring()));
    let target = target.map_err(|error| failed(error.to_string()))?;
    let run = async {
        let client = Client::open(target).await.map_err(|error| failed(error.to_string()))?;
        let start = Instant::now();
        loop {
            let reply = client.command(command.to_string(), bytes::Bytes::new()).await;
            let reply = reply.map_err(|error| failed(error.to_string()))?;
            if !is_retryable(&reply) || start.elapsed() >= STEP_TIMEOUT {
                return Ok::<_, Failed>(reply);
            }
            step.update(&reply.message);
            tokio::time::sleep(POLL_INTERVAL * 4).await;
        }
    };
    let answer = runtime.block_on(async { tokio::time::timeout(STEP_TIMEOUT * 2, run).await });
    let reply: CommandReply = match answer {
        Ok(reply) => reply?,
        Err(_) => return Err(failed("no monitor answered; is there a quorum?".into())),
    };
    if reply.code < 0 {
        return Err(failed(format!("{} (error {})", reply.message, -reply.code)));
    }
    step.done("done");
    Ok(())
}

/// Returns whether the reply is EAGAIN or EBUSY, as for a learner that is not synced yet, or during an election.
fn is_retryable(reply: &CommandReply) -> bool {
    matches!(reply.code, -11 | -16)
}
