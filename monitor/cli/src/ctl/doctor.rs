//! `mon doctor`: prints a running monitor's findings, the cause of stalled I/O, and the size of its store by prefix.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use mon_api::StatusView;
use mon_daemon::doctor::{Finding, PrefixUsage, StallReport};
use mon_daemon::http::AccessView;
use serde_json::json;

use super::client::{Client, CtlError};
use super::escape::escape;
use super::show::{self, format_size};
use super::{Endpoint, Output};

/// Longer than the monitor's own limits.
const TIMEOUT: Duration = Duration::from_millis(9500);

type Store = Result<BTreeMap<String, PrefixUsage>, String>;

pub(super) fn run(endpoint: &Endpoint, out: &mut impl Write) -> Result<(), CtlError> {
    let client = Client::new(endpoint).map_err(explain)?.with_timeout(TIMEOUT);
    let (findings, store, stall) = std::thread::scope(|scope| {
        // Earlier versions lack this route.
        let stall = scope.spawn(|| client.get::<StallReport>("/v1/stall").map_err(|error| error.to_string()));
        let store = scope.spawn(|| client.get("/v1/store").map_err(|error| error.to_string()));
        (
            client.get::<Vec<Finding>>("/v1/doctor"),
            store.join(),
            stall.join().unwrap_or_else(|_| Err("a thread panicked".into())),
        )
    });
    let (findings, store): (_, Store) =
        (findings.map_err(explain)?, store.unwrap_or_else(|_| Err("a thread panicked".into())));
    let status: StatusView = client.get("/v1/status")?;
    // Earlier versions lack this route.
    let access = client.get::<AccessView>("/v1/access").ok();
    let printed = match client.output {
        Output::Json => {
            let (store, error) = (store.as_ref().ok(), store.as_ref().err());
            show::json(
                out,
                &json!({"status": status, "findings": findings, "stall": stall.as_ref().ok(), "store": store, "store_error": error, "access": access}),
            )
        }
        Output::Table => print(out, &status, &findings, &stall, access, store),
    };
    let has_culprit = stall.is_ok_and(|report| !report.osds.is_empty());
    match findings.len() + usize::from(has_culprit) + usize::from(has_deleted_store(&status)) {
        0 => printed,
        count => Err(CtlError::Diagnosis(format!("{count} finding(s)"))),
    }
}

/// A monitor on a deleted store passes every probe of its peers, so only the health check shows it.
fn has_deleted_store(status: &StatusView) -> bool {
    status.ready && status.health.checks.contains_key("MON_STORE_DELETED")
}

/// Names the cause if the monitor that should examine the others is itself the problem.
fn explain(error: CtlError) -> CtlError {
    match error {
        CtlError::Unreachable { url, source: ureq::Error::Timeout(_) } => CtlError::Diagnosis(format!(
            "the monitor at {url} does not answer: its process is stopped, or blocked by a hung disk. Check `ps` and \
             `dmesg` on its host"
        )),
        CtlError::NoLocalMonitor { .. } => CtlError::Diagnosis(format!(
            "{error}. If the monitor does not run, `systemctl status` and its log show why; a ceph-mon has no endpoint"
        )),
        other => other,
    }
}

fn print(
    out: &mut impl Write,
    status: &StatusView,
    findings: &[Finding],
    stall: &Result<StallReport, String>,
    access: Option<AccessView>,
    store: Store,
) -> Result<(), CtlError> {
    let quorum =
        if status.ready { format!("quorum {}", status.quorum.names.join(",")) } else { "no quorum".into() };
    writeln!(out, "mon.{} is {}, {quorum}\n", status.name, status.state)?;
    for member in &status.quorum.members {
        if !has_deleted_store(status) && findings.iter().all(|finding| finding.monitor != member.name) {
            writeln!(out, "mon.{}: ok", member.name)?;
        }
    }
    for Finding { monitor, detail, remedy, .. } in findings {
        writeln!(out, "mon.{monitor}: {detail}\n    -> {remedy}")?;
    }
    for (check, summary) in
        status.health.checks.iter().filter(|(check, _)| status.ready && check.starts_with("MON_"))
    {
        writeln!(out, "health: {check}: {}", escape(summary))?;
    }
    match stall {
        Ok(StallReport { detail, remedies, .. }) => {
            writeln!(out, "\nI/O: {detail}")?;
            remedies.iter().try_for_each(|remedy| writeln!(out, "    -> {remedy}"))?;
        }
        Err(why) => writeln!(out, "\nI/O: the OSDs were not examined: {why}")?,
    }
    if let Some(access) = access {
        writeln!(out, "\nhttp: {}", access.detail)?;
    }
    let (files, free) = (format_size(status.disk.bytes_store), format_size(status.disk.bytes_available));
    writeln!(out, "\nstore: {files} in files, {free} free")?;
    let mut prefixes = match store {
        Ok(store) => Vec::from_iter(store),
        Err(why) => return Ok(writeln!(out, "cannot read it: {why}")?),
    };
    prefixes.sort_by_key(|(_, usage)| Reverse(usage.bytes));
    let mut table = show::table(["PREFIX", "KEYS", "SIZE"]);
    for (prefix, PrefixUsage { keys, bytes, is_partial }) in prefixes {
        let more = if is_partial { "more than " } else { "" };
        table.add_row([prefix, format!("{more}{keys}"), format!("{more}{}", format_size(bytes))]);
    }
    Ok(writeln!(out, "{table}")?)
}
