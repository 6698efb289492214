//! Switching the user, for `--setuser` and `--setgroup`.
//!
//! This must happen while the process has one thread: Linux changes the user per thread, and threads that are
//! started later inherit it.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::{Gid, Uid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};

use crate::config::ProcessSettings;
use crate::exit::{Exit, Failed};

/// A uid and a gid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Account {
    uid: u32,
    gid: u32,
}

/// Switches to the configured user. Without root, the user stays unchanged.
///
/// Missing directories are first created for that user, if permitted. A run directory is on a file system that is
/// empty after a boot, below a directory owned by root.
pub fn become_user(process: &ProcessSettings, folders: &[&Path]) -> Result<(), Failed> {
    let current =
        Account { uid: rustix::process::geteuid().as_raw(), gid: rustix::process::getegid().as_raw() };
    let wanted = match (&process.user, &process.group) {
        (None, None) => current,
        (Some(_), _) | (_, Some(_)) => match target_account(process, current) {
            wanted if current.uid == 0 => wanted?,
            Ok(wanted) if wanted == current => current,
            // As in ceph-mon: the unit file or the container has already set the user.
            Ok(_) | Err(_) => {
                eprintln!("mon: warning: setuser and setgroup need root: staying user {}", current.uid);
                current
            }
        },
    };
    for folder in folders.iter().filter(|folder| !folder.exists()) {
        // A failure is reported later, by the code that needs the directory.
        if std::fs::create_dir_all(folder).is_ok() && wanted != current {
            let _ = std::os::unix::fs::chown(folder, Some(wanted.uid), Some(wanted.gid));
        }
    }
    if wanted == current {
        return Ok(());
    }
    switch(wanted).map_err(|error| {
        let Account { uid, gid } = wanted;
        let message =
            format!("cannot become user {uid}, group {gid}: {error}; start as root, or as that user");
        Failed::new(Exit::Configuration, message)
    })
}

/// Returns the configured account, or the current one if its user and group do not both own `setuser_match_path`.
fn target_account(process: &ProcessSettings, current: Account) -> Result<Account, Failed> {
    let failed = |why: String| Failed::new(Exit::Configuration, why);
    let mut wanted = current;
    if let Some(user) = &process.user {
        wanted = find_user(user).map_err(|why| failed(format!("setuser: {why}")))?;
    }
    if let Some(group) = &process.group {
        wanted.gid = find_group(group).map_err(|why| failed(format!("setgroup: {why}")))?;
    }
    let Some(path) = &process.user_match_path else { return Ok(wanted) };
    let owner = std::fs::metadata(path)
        .map(|metadata| Account { uid: metadata.uid(), gid: metadata.gid() })
        .map_err(|error| failed(format!("setuser_match_path {}: {error}", path.display())))?;
    if wanted == current || belongs_to(owner, wanted) {
        return Ok(wanted);
    }
    // ceph-mon does the same, and warns too.
    eprintln!(
        "mon: warning: {} belongs to user {}, group {}: staying user {}, because of setuser_match_path",
        path.display(),
        owner.uid,
        owner.gid,
        current.uid
    );
    Ok(current)
}

/// Returns whether both the user and the group match.
fn belongs_to(owner: Account, wanted: Account) -> bool {
    owner == wanted
}

fn switch(to: Account) -> io::Result<()> {
    let (uid, gid) = (Uid::from_raw(to.uid), Gid::from_raw(to.gid));
    // A user namespace may forbid this, and ceph-mon does not try it.
    if let Err(error) = set_thread_groups(&[gid]) {
        eprintln!("mon: warning: cannot leave the supplementary groups: {error}");
    }
    set_thread_res_gid(gid, gid, gid)?;
    set_thread_res_uid(uid, uid, uid)?;
    Ok(())
}

/// Looks up a user by name or uid, through NSS. For an unknown uid, the gid is the same number.
fn find_user(user: &str) -> Result<Account, String> {
    let account = |user: uzers::User| Account { uid: user.uid(), gid: user.primary_group_id() };
    match user.parse() {
        Ok(uid) => Ok(uzers::get_user_by_uid(uid).map_or(Account { uid, gid: uid }, account)),
        Err(_) => uzers::get_user_by_name(user)
            .map(account)
            .ok_or_else(|| format!("there is no user '{user}' on this host")),
    }
}

/// Looks up a group by name, through NSS. A gid is returned as it is.
fn find_group(group: &str) -> Result<u32, String> {
    let by_name = || uzers::get_group_by_name(group).map(|group| group.gid());
    group.parse().ok().or_else(by_name).ok_or_else(|| format!("there is no group '{group}' on this host"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_run_directories_are_created_if_possible() {
        let folder = tempfile::tempdir().unwrap();
        let (run, file) = (folder.path().join("run/ceph"), folder.path().join("file"));
        std::fs::write(&file, "").unwrap();
        let process = ProcessSettings {
            foreground: true,
            user: None,
            group: None,
            // Ignored if the user does not change.
            user_match_path: Some("/nowhere".into()),
            pid_file: None,
            admin_socket: None,
            threads: 0,
            poll_time: std::time::Duration::ZERO,
        };
        become_user(&process, &[&run, &file.join("below")]).unwrap();
        assert!(run.is_dir());
    }

    #[test]
    fn users_and_groups_are_found_by_name_or_id() {
        assert_eq!(find_user("root"), Ok(Account { uid: 0, gid: 0 }));
        let nobody = find_user("nobody").unwrap();
        assert_ne!(nobody.uid, 0);
        assert_eq!(find_user(&nobody.uid.to_string()), Ok(nobody));
        assert_eq!(find_user("3999999"), Ok(Account { uid: 3_999_999, gid: 3_999_999 }));
        assert_eq!(find_group("root"), Ok(0));
        assert_eq!(find_group("5"), Ok(5));
        for unknown in ["no-such-name", "ro\0ot", ""] {
            assert!(find_user(unknown).is_err() && find_group(unknown).is_err(), "{unknown}");
        }
    }
}
