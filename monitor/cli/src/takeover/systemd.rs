//! The units of a monitor on this host: which program they run, and switching between the programs.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

pub(super) const DROP_IN: &str = "/usr/share/moncluster/ceph-mon.conf";
const LOCK: &str = "/run/moncluster-switch.lock";
/// A watchdog stops one unit and starts another. By default systemd allows 90 s for each.
const WATCHDOG_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    CephMon,
    Moncluster,
}

/// How systemd runs a monitor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Setup {
    CephMon,
    /// Ceph's unit with moncluster's drop-in.
    DropIn,
    /// `moncluster@.service`.
    OwnUnit,
}

impl std::fmt::Display for Program {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if *self == Self::CephMon { "ceph-mon" } else { "moncluster" })
    }
}

impl Setup {
    pub(super) fn program(self) -> Program {
        if self == Self::CephMon { Program::CephMon } else { Program::Moncluster }
    }

    pub(super) fn unit(self, name: &str) -> String {
        format!("{}@{name}.service", if self == Self::OwnUnit { "moncluster" } else { "ceph-mon" })
    }

    pub(super) fn is_enabled(self, name: &str) -> bool {
        systemctl(&["is-enabled", &self.unit(name)]).is_ok()
    }

    /// Whether the unit runs, or waits for a restart.
    pub(super) fn is_started(self, name: &str) -> bool {
        systemctl(&["show", "--property=ActiveState", "--value", &self.unit(name)])
            .is_ok_and(|state| ["active", "activating", "reloading"].contains(&state.as_str()))
    }

    /// Returns the ID and the program of the unit's process.
    pub(super) fn process(self, name: &str) -> Option<(u32, Program)> {
        let pid: u32 =
            systemctl(&["show", "--property=MainPID", "--value", &self.unit(name)]).ok()?.parse().ok()?;
        let path = fs::read_link(format!("/proc/{pid}/exe")).ok()?;
        match path.file_name()?.to_str()?.trim_end_matches(" (deleted)") {
            "ceph-mon" => Some((pid, Program::CephMon)),
            "mon" => Some((pid, Program::Moncluster)),
            _ => None,
        }
    }

    /// Makes this setup the one for the next start and the next boot. Each step leaves a unit that can start.
    pub(super) fn install(self, name: &str) -> Result<(), String> {
        let link = link(name);
        let changed = match self {
            Self::DropIn if link.exists() => Ok(()),
            Self::DropIn => fs::create_dir_all(link.with_file_name(""))
                .and_then(|()| std::os::unix::fs::symlink(DROP_IN, &link)),
            Self::CephMon | Self::OwnUnit => fs::remove_file(&link)
                .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) }),
        };
        changed.map_err(|error| format!("cannot change {}: {error}", link.display()))?;
        let _has_drop_ins = fs::remove_dir(link.with_file_name(""));
        let other = if self == Self::OwnUnit { Self::CephMon } else { Self::OwnUnit };
        if other.is_enabled(name) {
            systemctl(&["enable", &self.unit(name)])?;
            systemctl(&["disable", &other.unit(name)])?;
        }
        systemctl(&["daemon-reload"]).map(drop)
    }

    pub(super) fn start(self, name: &str) -> Result<(), String> {
        // Ceph's unit allows five starts in 30 minutes. A unit that is not loaded has nothing to reset.
        let _not_loaded = systemctl(&["reset-failed", &self.unit(name)]);
        systemctl(&["start", &self.unit(name)]).map(drop)
    }

    pub(super) fn stop(self, name: &str) -> Result<(), String> {
        systemctl(&["stop", &self.unit(name)]).map(drop)
    }
}

/// Returns the path at which a takeover links the drop-in.
pub(super) fn link(name: &str) -> PathBuf {
    format!("/etc/systemd/system/ceph-mon@{name}.service.d/moncluster.conf").into()
}

/// Returns the commands that make `ceph-mon@NAME.service` run moncluster, if this host has that unit and it runs ceph-mon.
pub(crate) fn advice_for_ceph_mon_unit(name: &str) -> Option<String> {
    let unit = Setup::CephMon.unit(name);
    let (service, _) = match super::unit::Service::load(&super::unit::folders(), name) {
        Ok(found) => found?,
        Err(why) => return Some(format!("not checked which program {unit} starts: {why}")),
    };
    // In the drop-in image, the program of that name is moncluster.
    let own = std::env::current_exe().ok();
    let is_this_program = service.command.first().is_some_and(|path| fs::canonicalize(path).ok() == own);
    let link = link(name);
    (!service.runs_moncluster() && !is_this_program && !Setup::OwnUnit.is_enabled(name)).then(|| {
        format!(
            "{unit} would start ceph-mon. Before you start it, run:\n  mkdir -p {}\n  ln -s {DROP_IN} {}\n  systemctl daemon-reload",
            link.with_file_name("").display(),
            link.display()
        )
    })
}

/// Waits until no other switch runs on this host. The lock ends with this process.
pub(super) fn lock_host() -> Result<File, String> {
    let failed = |error| format!("cannot lock {LOCK}: {error}");
    let file = File::create(LOCK).map_err(failed)?;
    if file.try_lock().is_err() {
        println!("waiting for another switch on this host");
        file.lock().map_err(failed)?;
    }
    // The watchdog of an interrupted switch goes first, or it would undo this one.
    let start = Instant::now();
    while systemctl(&["list-units", "--no-legend", "--state=running", "moncluster-switch-*"])
        .is_ok_and(|units| !units.is_empty())
    {
        if start.elapsed() > WATCHDOG_TIMEOUT {
            return Err(
                "an interrupted switch is still switching back: see `systemctl status 'moncluster-switch-*'`"
                    .into(),
            );
        }
        file.unlock().map_err(failed)?;
        std::thread::sleep(Duration::from_millis(100));
        file.lock().map_err(failed)?;
    }
    Ok(file)
}

/// The state of the host before a switch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fallback {
    pub(super) setup: Setup,
    pub(super) was_running: bool,
}

/// A transient unit that waits for the host's lock. If this process is killed, it switches back, because nobody
/// would notice that the new program fails. It also removes the copies of the store.
pub(super) struct Watchdog(String);

impl Watchdog {
    pub(super) fn arm(
        name: &str,
        new: Setup,
        fallback: Fallback,
        copies: Option<[&Path; 2]>,
    ) -> Result<Self, String> {
        let unit = format!("moncluster-switch-{:08x}.service", rand::random::<u32>());
        let install = match fallback.setup {
            same if same == new => "true",
            Setup::CephMon => r#"rm -f "$2"; rmdir --ignore-fail-on-non-empty "$(dirname "$2")""#,
            Setup::DropIn => r#"mkdir -p "$(dirname "$2")"; [ -e "$2" ] || ln -s "$3" "$2""#,
            Setup::OwnUnit => {
                r#"systemctl is-enabled "$0" && systemctl enable "$1" && systemctl disable "$0""#
            }
        };
        let start = if fallback.was_running {
            r#"systemctl reset-failed "$1"; systemctl start "$1""#
        } else {
            "true"
        };
        let script =
            format!(r#"systemctl stop "$0"; {install}; rm -rf "$4" "$5"; systemctl daemon-reload; {start}"#);
        let mut command = Command::new("systemd-run");
        // systemd replaces `$$` with `$`.
        command.args(["--collect", "--unit", &unit, "flock", LOCK, "sh", "-c", &script.replace('$', "$$")]);
        command.args([new.unit(name), fallback.setup.unit(name)]).arg(link(name)).arg(DROP_IN);
        output(command.args(copies.into_iter().flatten()))?;
        Ok(Self(unit))
    }

    pub(super) fn disarm(self) -> Result<(), String> {
        systemctl(&["stop", &self.0]).map(drop)
    }
}

pub(super) fn systemctl(arguments: &[&str]) -> Result<String, String> {
    output(Command::new("systemctl").args(arguments))
}

/// Runs a program that must succeed, and returns its trimmed output.
pub(super) fn output(command: &mut Command) -> Result<String, String> {
    let program = command.get_program().display().to_string();
    let output =
        command.stdin(Stdio::null()).output().map_err(|error| format!("cannot run {program}: {error}"))?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).trim().into()),
        false => Err(format!("{program}: {}", String::from_utf8_lossy(&output.stderr).trim())),
    }
}
