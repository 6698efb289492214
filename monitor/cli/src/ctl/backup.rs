//! `mon backup` and `mon restore-maps`.

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use comfy_table::Table;
use mon_backup::{Listed, Name, Reader, Retention, Secret, Target, Writer};
use mon_daemon::backup::Stored;
use mon_daemon::exit::Failed;
use mon_daemon::offline::private_copy::PrivateCopy;
use mon_types::kv::KvRead;
use serde_json::{Value, json};
use ureq::http::Method;

use super::{Client, CtlError, Endpoint, Output};

#[derive(Debug, Clone, Args)]
pub(crate) struct BackupArgs {
    /// Download the backup to this directory or s3://BUCKET/PREFIX, instead of the monitor's mon_backup_path
    #[arg(long, value_name = "TARGET")]
    to: Option<String>,
    /// After --to, delete this cluster's backups there except for this many newest ones; by default all are kept
    #[arg(long, value_name = "N", requires = "to", value_parser = clap::value_parser!(u16).range(1..))]
    keep_last: Option<u16>,
    /// With --keep-last, also keep the newest backup of this many hours
    #[arg(long, value_name = "N", requires = "keep_last")]
    keep_hourly: Option<u16>,
    /// With --keep-last, also keep the newest backup of this many days (UTC)
    #[arg(long, value_name = "N", requires = "keep_last")]
    keep_daily: Option<u16>,
    /// After --to, write the name and size of each of this cluster's backups there to a file, oldest first
    #[arg(long, value_name = "FILE", requires = "to")]
    list_file: Option<PathBuf>,
    /// File with the encryption key, for --to and verify
    #[arg(long, env = "MON_BACKUP_KEY_FILE", value_name = "FILE", global = true)]
    backup_key_file: Option<PathBuf>,
    /// File with the S3 endpoint and credentials
    #[arg(long, env = "MON_BACKUP_S3_CONFIG_FILE", value_name = "FILE", global = true)]
    backup_s3_config_file: Option<PathBuf>,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Debug, Clone, Subcommand)]
enum Action {
    /// List backups, oldest first
    #[command(after_help = "Examples:\n  \
        mon backup list                 from a running monitor's mon_backup_path\n  \
        mon backup list /srv/backups    needs no monitor")]
    List {
        /// Directory or s3://BUCKET/PREFIX
        target: Option<String>,
    },
    /// Read a whole backup and check that it is intact
    #[command(after_help = "Examples:\n  \
        mon backup verify /srv/backups/NAME.backup --rehearse\n  \
        mon backup verify s3://ceph/mon/NAME.backup --backup-s3-config-file s3.conf")]
    Verify {
        /// Path or S3 URL of the backup
        backup: String,
        /// Also restore it into a temporary store under TMPDIR, load every service, and commit a change of each. No
        /// monitor is contacted, and no port is opened
        #[arg(long)]
        rehearse: bool,
    },
}

pub(super) fn run(endpoint: &Endpoint, args: &BackupArgs, out: &mut impl Write) -> Result<(), CtlError> {
    let s3_config = args.backup_s3_config_file.as_deref();
    let secret = || args.backup_key_file.as_deref().map(Secret::read).transpose();
    let stored = match (&args.action, &args.to) {
        (Some(_), Some(_)) => {
            return Err(CtlError::Usage(
                "--to only applies to creating a backup; list and verify take a path instead",
            ));
        }
        (Some(Action::List { target }), None) => {
            let listed = match target {
                Some(target) => Target::new(target, s3_config)?.describe()?,
                None => Client::new(endpoint)?.get("/v1/backups")?,
            };
            return print_list(&listed, endpoint.output, out);
        }
        (Some(Action::Verify { backup, rehearse: true }), None) => {
            return rehearse(backup, s3_config, secret()?.as_ref(), endpoint.output, out);
        }
        (Some(Action::Verify { backup, rehearse: false }), None) => {
            let (target, file) = Target::of_file(backup, s3_config)?;
            Stored {
                path: backup.clone(),
                summary: mon_backup::verify(target.open(file)?, secret()?.as_ref())?,
                warning: target.warning(),
            }
        }
        (None, Some(to)) => {
            let target = Target::new(to, s3_config)?;
            let stored = download(&Client::new(endpoint)?, &target, secret()?.as_ref())?;
            apply_retention(&target, &Name::of(&stored.summary.manifest), args)?;
            stored
        }
        (None, None) if args.backup_key_file.is_some() => {
            return Err(CtlError::Usage(
                "--backup-key-file needs --to; otherwise the monitor uses its mon_backup_key_file",
            ));
        }
        (None, None) => Client::new(endpoint)?
            .without_timeout()
            .request(Method::POST, "/v1/backups", &[], None)?
            .json()?,
    };
    print_backup(&stored, endpoint.output, out)
}

fn rehearse(
    backup: &str,
    s3_config: Option<&Path>,
    secret: Option<&Secret>,
    output: Output,
    out: &mut impl Write,
) -> Result<(), CtlError> {
    let failed = |failed: Failed| mon_backup::Error::Target(failed.message);
    let ((target, file), copy) = (Target::of_file(backup, s3_config)?, PrivateCopy::new().map_err(failed)?);
    let summary = copy.load_backup(Reader::new(target.open(file)?, secret)?).map_err(failed)?;
    let services = copy.rehearse().map_err(failed)?;
    let stored = Stored { path: backup.into(), summary, warning: target.warning() };
    if output == Output::Json {
        let mut report = json!(stored);
        report["rehearsed"] = services.into();
        return Ok(writeln!(out, "{report:#}")?);
    }
    print_backup(&stored, output, out)?;
    Ok(writeln!(out, "rehearsed: a restored monitor started, and changed {}", services.join(", "))?)
}

fn download(client: &Client, target: &Target, secret: Option<&Secret>) -> Result<Stored, CtlError> {
    // The monitor can only end the download early: its status line is already sent.
    let aborted = |error| match error {
        mon_backup::Error::Invalid(why) => mon_backup::Error::Target(format!(
            "the monitor did not complete the backup ({why}): `ceph health detail` or its log has the cause"
        )),
        other => other,
    };
    let reader = Reader::new(client.request(Method::GET, "/v1/snapshot", &[], None)?.reader(), None)
        .map_err(aborted)?;
    let name = Name::of(reader.manifest());
    let mut upload = target.create(&name, mon_backup::SHARED_DISK_PERCENT)?;
    let mut writer = Writer::new(&mut upload, reader.manifest(), secret)?;
    reader.read_all(|transaction| writer.write(&transaction)).map_err(aborted)?;
    let summary = writer.finish()?;
    target.commit(upload, &summary, secret)?;
    Ok(Stored { path: target.path_of(&name.to_string()), summary, warning: target.warning() })
}

/// Deletes expired backups, and writes the list of the others. Backups of all monitors count as one series, because
/// the source changes and replaced monitors never return.
fn apply_retention(target: &Target, new: &Name, args: &BackupArgs) -> Result<(), CtlError> {
    if args.keep_last.is_none() && args.list_file.is_none() {
        return Ok(());
    }
    let count = |flag: Option<u16>| usize::from(flag.unwrap_or(0));
    let last = args.keep_last.map_or(usize::MAX, usize::from);
    let retention = Retention { last, hourly: count(args.keep_hourly), daily: count(args.keep_daily) };
    let in_series = |name: &Name| Name { monitor: new.monitor.clone(), ..name.clone() };
    let mut all = target.list()?;
    all.retain(|entry| entry.name.fsid == new.fsid);
    let expired = retention.expired(all.iter().map(|entry| in_series(&entry.name)), new);
    let mut list = String::new();
    for entry in all {
        // The new backup is good even if the target forbids deletions.
        let warn = |error: &mon_backup::Error| eprintln!("mon: warning: {error}");
        if !expired.contains(&in_series(&entry.name)) || target.remove(&entry.name).inspect_err(warn).is_err()
        {
            list.push_str(&format!("{} {}\n", entry.name, entry.bytes));
        }
    }
    Ok(args.list_file.iter().try_for_each(|file| std::fs::write(file, &list))?)
}

fn print_backup(stored: &Stored, output: Output, out: &mut impl Write) -> Result<(), CtlError> {
    let (summary, manifest) = (&stored.summary, &stored.summary.manifest);
    if !manifest.in_quorum {
        eprintln!(
            "mon: warning: mon.{} had no quorum, so the backup may lack recent changes",
            manifest.monitor
        );
    }
    stored.warning.iter().for_each(|warning| eprintln!("mon: warning: {warning}"));
    if output == Output::Json {
        return Ok(writeln!(out, "{:#}", json!(stored))?);
    }
    let encrypted = if manifest.salt.is_some() { "encrypted" } else { "not encrypted" };
    writeln!(out, "{}", stored.path)?;
    writeln!(out, "verified: {} keys, {} bytes, {encrypted}", summary.keys, summary.bytes)?;
    Ok(writeln!(out, "Paxos version {}, OSD map epoch {}", manifest.paxos_version, manifest.osdmap_epoch)?)
}

fn print_list(all: &[Listed], output: Output, out: &mut impl Write) -> Result<(), CtlError> {
    if output == Output::Json {
        return Ok(writeln!(out, "{:#}", json!(all))?);
    }
    let mut table = Table::new();
    table
        .load_style(comfy_table::presets::NOTHING)
        .set_header(["BACKUP", "BYTES", "PAXOS", "OSDMAP", "NOTES"]);
    for Listed { path, bytes, manifest } in all {
        let details = match manifest {
            Some(it) => {
                let notes = [it.salt.as_ref().map(|_| "encrypted"), (!it.in_quorum).then_some("no quorum")];
                let notes: Vec<_> = notes.into_iter().flatten().collect();
                [it.paxos_version.to_string(), it.osdmap_epoch.to_string(), notes.join(", ")]
            }
            None => ["-", "-", "unreadable"].map(String::from),
        };
        table.add_row([path.clone(), bytes.to_string()].into_iter().chain(details));
    }
    Ok(writeln!(out, "{}", table.trim_fmt())?)
}

/// Imports the OSD maps that `ceph-objectstore-tool --op update-mon-db` has collected in a store.
pub(super) fn restore_maps(client: &Client, store: &Path, out: &mut impl Write) -> Result<(), CtlError> {
    let invalid = |error: &dyn std::fmt::Display| {
        let why = format!("{error}; create it with `ceph-objectstore-tool --op update-mon-db`");
        CtlError::File { file: store.display().to_string(), source: std::io::Error::other(why) }
    };
    let maps = mon_rocksdb::peek(store).map_err(|error| invalid(&error))?;
    let read = |key: String| maps.read("osdmap", &key).map_err(|error| invalid(&error));
    let version = |key| maps.read_u64("osdmap", key).map_err(|error| invalid(&error));
    let last = version("last_committed")?.ok_or_else(|| invalid(&"it has no OSD maps"))?;
    let first = version("first_committed")?.unwrap_or(1);
    let before = client.get::<Value>("/v1/restore")?["epoch"].as_u64().unwrap_or_default();
    let mut have = before;
    // Also send the newest epoch that both sides have, so that the monitors can compare it with their own.
    for epoch in first.max(before.min(last))..=last {
        let incremental = if epoch <= have + 1 { read(epoch.to_string())? } else { None };
        let (path, map) = match incremental.filter(|bytes| !bytes.is_empty()) {
            Some(incremental) => ("/v1/restore/osdmaps", incremental),
            None => match read(format!("full_{epoch}"))? {
                // The OSDs have trimmed the epochs in between, so none of them needs the earlier maps.
                Some(full) if epoch > have + 1 => {
                    eprintln!(
                        "the OSDs have trimmed epochs {} to {}: the monitors delete their maps up to epoch {have}",
                        have + 1,
                        epoch - 1
                    );
                    ("/v1/restore/osdmaps?full=true&yes_i_really_mean_it=true", full)
                }
                Some(full) => ("/v1/restore/osdmaps?full=true", full),
                None => continue,
            },
        };
        client.request(Method::POST, path, &[], Some(&map))?;
        have = have.max(epoch);
    }
    let status: Value = client.get("/v1/restore")?;
    if client.output == Output::Json {
        return Ok(writeln!(out, "{status:#}")?);
    }
    match have > before {
        true => writeln!(out, "imported OSD maps from epoch {before} to {have}")?,
        false => writeln!(out, "nothing to import: the OSDs have epoch {last}, the monitors {before}")?,
    }
    if let Some(osds) = status["waiting_for"].as_array().filter(|osds| !osds.is_empty()) {
        writeln!(out, "waiting for {} OSDs; `ceph osd restore status` lists them", osds.len())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_spans_the_monitors_of_one_cluster() {
        let directory = tempfile::tempdir().unwrap();
        let names = ["1.000Z_f_mon.a", "2.000Z_other_mon.a", "3.000Z_f_mon.b", "4.000Z_f_mon.c"];
        let names = names.map(|name| format!("20260101T12000{name}.backup"));
        names.iter().for_each(|name| std::fs::write(directory.path().join(name), "x").unwrap());
        let list = directory.path().join("list");
        let args = BackupArgs {
            to: None,
            keep_last: Some(2),
            keep_hourly: None,
            keep_daily: None,
            list_file: Some(list.clone()),
            backup_key_file: None,
            backup_s3_config_file: None,
            action: None,
        };
        let target = Target::new(directory.path().to_str().unwrap(), None).unwrap();
        apply_retention(&target, &Name::parse(&names[3]).unwrap(), &args).unwrap();
        assert_eq!(
            names.each_ref().map(|name| directory.path().join(name).exists()),
            [false, true, true, true]
        );
        assert_eq!(std::fs::read_to_string(list).unwrap(), format!("{} 1\n{} 1\n", names[2], names[3]));
    }
}
