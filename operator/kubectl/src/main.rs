//! The kubectl plugin: shows the state of a quorum, and submits the changes that need an administrator.
//!
//! It reads the MonCluster, its pods and its CephStorage from the API server, so it works without a quorum. Changes are
//! requests to the operator: the plugin never changes the members itself.

mod adopt;
mod args;
mod backup;
mod ceph;
mod change;
mod cluster;
#[cfg(test)]
mod docs_test;
mod doctor;
mod export;
mod kubectl;
mod recover;
mod remove_osd;
mod render;
mod screen;
mod timeout;
mod ui;

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Parser;
use jiff::Timestamp;
use moncluster_api::Request;

use crate::args::{Arguments, BackupCommand, Command, Output};
use crate::ceph::Program;
use crate::cluster::ClusterClient;
use crate::screen::Screen;
use crate::timeout::with_api_timeout;

/// Redraw interval of `--watch`. Redrawing without a change keeps ages current and needs no watch.
const REDRAW_INTERVAL: Duration = Duration::from_secs(1);
const CONFLICT_RETRIES: u32 = 5;

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("error: {error}");
            return ExitCode::FAILURE;
        }
    };
    let result = runtime.block_on(run(arguments));
    // Dropping the runtime would wait for a DNS lookup that hangs.
    runtime.shutdown_background();
    match result {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {}", describe(&error));
            ExitCode::FAILURE
        }
    }
}

/// Formats an error with its causes. kube's own text for a rejected request dumps the whole response.
fn describe(error: &anyhow::Error) -> String {
    let mut parts = Vec::new();
    for cause in error.chain() {
        if let Some(kube::Error::Api(status)) = cause.downcast_ref() {
            parts.push(format!("{} (HTTP {})", status.message.trim_end(), status.code));
            break;
        }
        parts.push(cause.to_string());
    }
    parts.join(": ")
}

/// The remaining work after a command's initial requests.
enum Next {
    Exit(ExitCode),
    Watch(Output),
    /// The findings of `doctor` so far, the cluster's StorageClasses, and the members that do not run.
    FinishDoctor(Vec<doctor::Finding>, Vec<String>, std::collections::BTreeSet<String>),
    FollowRequest(Request),
    /// A MonRecovery, by name.
    FollowRecovery(String),
    FollowBackup,
    FollowRemoval(remove_osd::Removal),
    Adopt(Box<adopt::Adoption>),
    RunCeph(Box<ceph::Invocation>),
    Serve(Box<ui::Page>),
}

async fn run(arguments: Arguments) -> Result<ExitCode> {
    // Not under the timeout: a credential plugin may wait for the user to log in.
    let (client, namespace) = cluster::connect(&arguments).await?;
    let is_unnamed = matches!(arguments.command, Command::Adopt(_)) && arguments.cluster.is_none();
    ensure!(!is_unnamed, "name the deleted MonCluster with -c");
    let (access, next) = with_api_timeout(async {
        let access = ClusterClient::new(client, namespace, arguments.cluster).await?;
        let next = run_without_conflict(&access, &arguments.command).await?;
        Ok((access, next))
    })
    .await?;
    match next {
        Next::Exit(code) => Ok(code),
        Next::Watch(output) => watch(&access, output).await,
        Next::FinishDoctor(mut findings, classes, stopped) => {
            let answer = timeout::with_doctor_timeout(ui::findings(&access, arguments.context.as_deref()));
            let (answer, mounts, priority) = futures::join!(
                answer,
                doctor::mounts::diagnose(&access, &classes),
                doctor::priority::diagnose(&access)
            );
            findings.extend(mounts.into_iter().chain(doctor::of_monitor(answer, &stopped)).chain(priority));
            if doctor::exit_code(&findings) != 0 {
                findings.extend(doctor::provisioner::diagnose(&access).await);
            }
            print!("{}", doctor::report(&findings));
            Ok(ExitCode::from(doctor::exit_code(&findings)))
        }
        Next::FollowRequest(request) => change::follow(&access, &request).await,
        Next::FollowRecovery(name) => recover::follow(&access, &name).await,
        Next::FollowBackup => backup::follow(&access).await,
        Next::FollowRemoval(removal) => remove_osd::follow(&access, &removal).await,
        Next::Adopt(adoption) => adopt::run(&access, *adoption).await,
        Next::RunCeph(invocation) => ceph::run(&access, arguments.context.as_deref(), *invocation).await,
        Next::Serve(page) => ui::serve(&access, arguments.context.as_deref(), *page).await,
    }
}

/// Repeats a command whose object has changed between its read and its patch. Every status update does that.
async fn run_without_conflict(access: &ClusterClient, command: &Command) -> Result<Next> {
    for _ in 0..CONFLICT_RETRIES {
        match run_command(access, command.clone()).await {
            Err(error) if matches!(error.downcast_ref(), Some(kube::Error::Api(it)) if it.reason == "Conflict") =>
                {}
            result => return result,
        }
    }
    run_command(access, command.clone()).await
}

async fn run_command(access: &ClusterClient, command: Command) -> Result<Next> {
    match command {
        Command::Status { watch: true, output } => return Ok(Next::Watch(output)),
        Command::Status { watch: false, output } => {
            let screen = access.screen().await?;
            match output {
                Output::Text => print!("{}", render::status(&screen)),
                Output::Json => println!("{}", serde_json::to_string_pretty(&screen)?),
            }
        }
        Command::Members { output } => {
            let screen = access.screen().await?;
            match output {
                Output::Text => print!("{}", render::members(&screen)),
                Output::Json => println!("{}", serde_json::to_string_pretty(&screen.status.members)?),
            }
        }
        Command::Doctor => {
            let screen = access.screen().await?;
            let probes = access.probe(&screen).await;
            let classes = screen.storage.iter().flat_map(|it| it.status.storage_classes.clone()).collect();
            return Ok(Next::FinishDoctor(
                doctor::diagnose(&screen, &probes),
                classes,
                doctor::stopped_members(&screen),
            ));
        }
        Command::Replace { member, ask } => {
            return change::send_request(access, change::RequestKind::Replace(member), ask).await;
        }
        Command::StepDown { ask } => {
            return change::send_request(access, change::RequestKind::StepDown, ask).await;
        }
        Command::Retry { ask } => return change::send_request(access, change::RequestKind::Retry, ask).await,
        Command::Recover { lost, new_addresses, backup, ask } => {
            return recover::recover(access, &lost, new_addresses, backup, ask).await;
        }
        Command::Backup { command: None, ask } => return backup::request(access, ask).await,
        Command::Backup { command: Some(BackupCommand::List { output }), .. } => {
            print!("{}", backup::list(&access.cluster().await?, output)?)
        }
        Command::Adopt(options) => return adopt::prepare(access, options).await,
        Command::Ceph(options) => return ceph::prepare(access, Program::Ceph, options).await,
        Command::Rbd(options) => return ceph::prepare(access, Program::Rbd, options).await,
        Command::Rados(options) => return ceph::prepare(access, Program::Rados, options).await,
        Command::RemoveOsd { id, cancel, ask } => return remove_osd::request(access, id, cancel, ask).await,
        Command::Ui(options) => return Ok(Next::Serve(Box::new(ui::prepare(access, options).await?))),
        Command::Pause { dry_run } => change::pause(access, true, dry_run).await?,
        Command::Export { consumer, to } => {
            let namespace = to.as_ref().unwrap_or(&access.namespace);
            print!("{}", export::export(access, consumer, namespace).await?);
        }
        Command::Hibernate { dry_run } => change::hibernate(access, true, dry_run).await?,
        Command::Wake { dry_run } => change::hibernate(access, false, dry_run).await?,
        Command::Release { dry_run } => change::release(access, dry_run).await?,
        Command::Resume { dry_run } => change::pause(access, false, dry_run).await?,
    }
    Ok(Next::Exit(ExitCode::SUCCESS))
}

async fn watch(access: &ClusterClient, output: Output) -> Result<ExitCode> {
    let show = |screen: &Screen| -> Result<String> {
        Ok(match output {
            Output::Text => render::status(screen),
            Output::Json => format!("{}\n", serde_json::to_string(screen)?),
        })
    };
    let mut last = String::new();
    loop {
        let text = match with_api_timeout(access.screen()).await {
            Ok(screen) => show(&screen)?,
            // During an outage the last screen must stay visible.
            Err(error) => format!("{} {error:#}; retrying\n", Timestamp::now().strftime("%H:%M:%S")),
        };
        if text != last {
            let mut out = std::io::stdout().lock();
            if output == Output::Text && out.is_terminal() {
                // Moves the cursor home, writes, and clears the rest, which avoids flicker.
                write!(out, "\x1b[H{}\x1b[J", text.replace('\n', "\x1b[K\n"))?;
            } else {
                // Appends each screen, separated by an empty line.
                let gap = if output == Output::Text && !last.is_empty() { "\n" } else { "" };
                write!(out, "{gap}{text}")?;
            }
            out.flush()?;
            last = text;
        }
        tokio::time::sleep(REDRAW_INTERVAL).await;
    }
}
