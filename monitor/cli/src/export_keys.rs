//! `mon export-keys`: saves the secrets of a store or a backup that cannot be run.

use std::fs::{DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use mon_backup::{Reader, Secret, Target};
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::private_copy::PrivateCopy;

/// Write the readable cephx and dm-crypt keys of a stopped monitor's store, or of a backup, to a new directory
///
/// Works on a store that `mon salvage` rejects, and does not change it. Needs space for a copy under TMPDIR, by default
/// /var/tmp. The file `keyring` has the cephx keys. Each other file has the path and the value of a config-key.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    mon export-keys /var/lib/ceph/mon/ceph-a --to /srv/keys\n  \
    mon export-keys NAME.backup --backup-key-file backup.key --to /srv/keys")]
pub(crate) struct ExportKeysArgs {
    /// A monitor's data directory, or the path or S3 URL of a backup
    source: String,
    /// Directory to create for the keys
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// File with the key of an encrypted backup
    #[arg(long, env = "MON_BACKUP_KEY_FILE", value_name = "FILE")]
    backup_key_file: Option<PathBuf>,
    /// File with the S3 endpoint and credentials
    #[arg(long, env = "MON_BACKUP_S3_CONFIG_FILE", value_name = "FILE")]
    backup_s3_config_file: Option<PathBuf>,
}

pub(crate) fn run(args: &ExportKeysArgs) -> Result<Exit, Failed> {
    let to = args.to.display();
    if args.to.exists() {
        return Err(Failed::new(Exit::Usage, format!("{to} exists: name a new directory with --to")));
    }
    let copy = PrivateCopy::new()?;
    load(&copy, args)?;
    let keys = copy.keys()?;
    if keys.keyring.entities.is_empty() && keys.dm_crypt.is_empty() {
        return Err(Failed::new(Exit::StoreDamaged, format!("{} has no readable key", args.source)));
    }
    let cannot = |error| Failed::new(Exit::Failure, format!("cannot write to {to}: {error}"));
    write(&args.to.join("keyring"), keys.keyring.to_text().as_bytes()).map_err(cannot)?;
    let mut failures = 0;
    for (key, value) in &keys.dm_crypt {
        let written = match key.split('/').any(|part| matches!(part, "" | "." | "..")) {
            true => Err(io::Error::other("its name is not a plain path")),
            false => write(&args.to.join(key), value),
        };
        if let Err(error) = written {
            eprintln!("mon: warning: cannot export the config-key {key:?}: {error}");
            failures += 1;
        }
    }
    if keys.versions_lost > 0 {
        println!(
            "{} versions of the auth database are lost: cephx keys may be missing or outdated",
            keys.versions_lost
        );
    }
    let (cephx, dm_crypt) = (keys.keyring.entities.len(), keys.dm_crypt.len() - failures);
    println!("exported {cephx} cephx keys and {dm_crypt} dm-crypt keys to {to}");
    println!(
        "if the source is older than the cluster's store, add only the keys that you miss: `ceph auth import` would revert \
         newer keys, and restore revoked ones"
    );
    Ok(if failures == 0 { Exit::Success } else { Exit::Failure })
}

fn load(copy: &PrivateCopy, args: &ExportKeysArgs) -> Result<(), Failed> {
    let data = Path::new(&args.source);
    if !data.is_dir() {
        let (target, file) = Target::of_file(&args.source, args.backup_s3_config_file.as_deref())?;
        let secret = args.backup_key_file.as_deref().map(Secret::read).transpose()?;
        return copy.load_backup(Reader::new(target.open(file)?, secret.as_ref())?).map(drop);
    }
    if !data.join("store.db").is_dir() {
        let message =
            format!("{} has no store.db: name a monitor's data directory, or one backup", args.source);
        return Err(Failed::new(Exit::Usage, message));
    }
    match copy.load_store(data)? {
        Some(lost) => crate::recovery::print_lost(&lost),
        None => {
            println!("files of the store are missing or unusable: keys may be lost, or have older values")
        }
    }
    Ok(())
}

fn write(path: &Path, secret: &[u8]) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(path))?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(secret)?;
    file.sync_all()
}
