//! `fs set`, and flags that apply to all file systems.

use mon_types::fsmap::{FeatureBits, FsFlags, MdsMap};
use mon_types::release::{Release, ReleaseNumber};

use super::{parse_bool, refused, text, writable_fs};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::pending::{current, done, edit, edit_fs};
use crate::service::fs::restore::check_not_held;
use crate::service::fs::upkeep::drop_standby_replays;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("fs set", "set a variable of a file system, such as max_mds", set),
    write("fs flag set", "set enable_multiple, which allows more than one file system", set_flag),
    write("fs set-default", "set the file system for clients that name none", set_default),
    write("fs set_default", "deprecated alias of fs set-default", set_default),
];

/// The result of setting a variable.
pub(super) struct SetResult {
    pub(super) text: String,
    /// Whether the change must be published to daemons and clients.
    is_changed: bool,
}

fn changed(text: impl Into<String>) -> Result<SetResult, Failure> {
    Ok(SetResult { text: text.into(), is_changed: true })
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    let mut fs = fs.mds_map.clone();
    if !call.arguments.has("val") {
        return Err(refused(Errno::EINVAL, ""));
    }
    let (release, variable) = (round.identity.release, text(call, "var"));
    if variable == "max_mds" && release >= Release::Squid && !call.arguments.switch("yes_i_really_mean_it") {
        let told = |info| round.view.maps.fs.health.get(info).is_some_and(|told| !told.metrics.is_empty());
        if current(round).roles.keys().any(told) {
            let text = "MDS daemons report warnings: changing max_mds may make them worse; to change \
                        it anyway, add --yes-i-really-mean-it";
            return Err(refused(Errno::EPERM, text));
        }
    }
    let SetResult { text, is_changed: is_news } =
        set_value(release, &mut fs, variable, text(call, "val"), call)?;
    if fs.is_joinable() {
        check_not_held(round, &writable_fs(round, call, "fs_name")?.1.mds_map)?;
    }
    if is_news && let Some(next) = edit_fs(round, id) {
        let (epoch, modified) = (next.epoch, next.modified);
        *next = MdsMap { epoch, modified, ..fs };
        if variable == "allow_standby_replay" && !next.flags.contains(FsFlags::ALLOW_STANDBY_REPLAY) {
            drop_standby_replays(round, id);
        }
    }
    Ok(done(round, text))
}

/// Sets a variable in `fs`, which the caller puts into the next map.
pub(super) fn set_value(
    release: Release,
    fs: &mut MdsMap,
    variable: &str,
    value: &str,
    call: &Call,
) -> Result<SetResult, Failure> {
    let invalid = |text: String| Err(refused(Errno::EINVAL, text));
    let name = fs.fs_name.clone();
    let since_reef =
        ["bal_rank_mask", "max_xattr_size", "refuse_client_session", "refuse_standby_for_another_fs"];
    let is_known =
        release >= Release::Reef || !(since_reef.contains(&variable) || variable == "balance_automate");
    match variable {
        _ if !is_known => invalid(format!("unknown variable {variable}")),
        "max_mds" => {
            let ranks = max_mds(value)?;
            let had_snapshots = u32::from(fs.ever_allowed) & FsFlags::ALLOW_SNAPS.0 != 0;
            if ranks > fs.max_mds.max(1) && had_snapshots && !fs.flags.contains(FsFlags::ALLOW_MULTIMDS_SNAPS)
            {
                let text = "multi-active MDS is not allowed while there are snapshots possibly created by pre-mimic MDS";
                return invalid(text.into());
            }
            fs.max_mds = ranks;
            // Setting max_mds implies that daemons may join.
            fs.flags.set(FsFlags::NOT_JOINABLE, false);
            changed("")
        }
        "down" => {
            let is_down = parse_bool(value)?;
            if is_down {
                if fs.max_mds > 0 {
                    fs.old_max_mds = fs.max_mds;
                    fs.max_mds = 0;
                }
                return changed(format!("{name} marked down. "));
            }
            if fs.max_mds > 0 && release >= Release::Reef {
                return Ok(SetResult { text: format!("{name} is already online"), is_changed: false });
            }
            fs.max_mds = if fs.max_mds > 0 { fs.max_mds } else { fs.old_max_mds.max(1) };
            changed(format!("{name} marked up, max_mds = {}", fs.max_mds))
        }
        "joinable" | "cluster_down" => {
            let joinable = parse_bool(value)? != (variable == "cluster_down");
            fs.flags.set(FsFlags::NOT_JOINABLE, !joinable);
            let text = match joinable {
                true => format!("{name} marked joinable; MDS may join as newly active."),
                false => format!("{name} marked not joinable; MDS cannot join as newly active."),
            };
            changed(match variable {
                "joinable" => text,
                _ => {
                    text + " WARNING: cluster_down flag is deprecated and will be removed in a future version. Please use \
                            \"joinable\"."
                }
            })
        }
        "allow_new_snaps" => {
            let on = allow(fs, FsFlags::ALLOW_SNAPS, value)?;
            changed(if on { "enabled new snapshots" } else { "disabled new snapshots" })
        }
        "allow_multimds_snaps" => {
            let on = parse_bool(value)?;
            if text(call, "confirm") != "--yes-i-am-really-a-mds" {
                return Err(refused(
                    Errno::EPERM,
                    "Warning! This command is for MDS only. Do not run it manually",
                ));
            }
            allow(fs, FsFlags::ALLOW_MULTIMDS_SNAPS, value)?;
            changed(if on { "enabled multimds with snapshot" } else { "disabled multimds with snapshot" })
        }
        "allow_standby_replay" => {
            allow(fs, FsFlags::ALLOW_STANDBY_REPLAY, value)?;
            changed("")
        }
        "balance_automate" => {
            fs.flags.set(FsFlags::BALANCE_AUTOMATE, parse_bool(value)?);
            changed("")
        }
        "refuse_client_session" => Ok(toggle(
            fs,
            FsFlags::REFUSE_CLIENT_SESSION,
            parse_bool(value)?,
            [
                "client(s) already allowed to establish new session(s)",
                "client(s) allowed to establish new session(s)",
            ],
            [
                "client(s) already blocked from establishing new session(s)",
                "client(s) blocked from establishing new session(s)",
            ],
        )),
        "refuse_standby_for_another_fs" => Ok(toggle(
            fs,
            FsFlags::REFUSE_STANDBY_FOR_ANOTHER_FS,
            parse_bool(value)?,
            ["to use standby for another fs is already allowed", "allowed to use standby for another fs"],
            ["to refuse standby for another fs is already set", "set to refuse standby for another fs"],
        )),
        "allow_dirfrags" | "allow_multimds" => {
            let what = match variable {
                "allow_dirfrags" => "Directory fragmentation is now permanently enabled.",
                _ => {
                    "Multiple MDS is always enabled. Use the max_mds parameter to control the number of active MDSs allowed."
                }
            };
            let text = format!("{what} This command is DEPRECATED and will be REMOVED from future releases.");
            Ok(SetResult { text, is_changed: false })
        }
        "inline_data" => {
            let on = parse_bool(value)?;
            if on && !call.arguments.switch("yes_i_really_really_mean_it") {
                let text = "Inline data support is deprecated, and a later Ceph release may not read such files. \
                    Pass --yes-i-really-really-mean-it to enable it anyway";
                return Err(refused(Errno::EPERM, text));
            }
            fs.inline_data = on;
            changed(if on { "inline data enabled" } else { "inline data disabled" })
        }
        "balancer" => {
            fs.balancer = value.into();
            changed(match value {
                "" => "unsetting the metadata load balancer".to_owned(),
                _ => format!("setting the metadata load balancer to {value}"),
            })
        }
        "bal_rank_mask" => {
            let digits = value.strip_prefix("0x").or_else(|| value.strip_prefix("0X")).unwrap_or(value);
            match value {
                "" => return invalid("bal_rank_mask may not be empty".into()),
                "all" | "-1" | "0" | "0x0" => {}
                _ if digits.is_empty() || !digits.chars().all(|digit| digit.is_ascii_hexdigit()) => {
                    return invalid("invalid hex value ".into());
                }
                _ if digits.len() > 256 / 4 => return invalid("a value exceeds max_mds 256".into()),
                _ if digits.chars().all(|digit| digit == '0') => {
                    return invalid("at least one rank must be set".into());
                }
                _ => {}
            }
            fs.balancer_ranks = value.into();
            changed(format!("setting the metadata balancer rank mask to {value}"))
        }
        "max_file_size" | "max_xattr_size" => {
            if variable == "max_xattr_size" {
                fs.max_xattr_size = at_least(variable, value, 0, "must be non-negative")?;
            } else {
                // The smallest stripe unit is 64 KiB.
                fs.max_file_size = at_least(variable, value, 1 << 16, "must at least 65536")?;
            }
            changed("")
        }
        "session_timeout" | "session_autoclose" => {
            let secs = at_least(variable, value, 30, "must be at least 30s")?;
            match variable {
                "session_timeout" => fs.session_timeout = secs,
                _ => fs.session_autoclose = secs,
            }
            changed("")
        }
        "standby_count_wanted" => {
            fs.standby_count_wanted = at_least(variable, value, 0, "must be non-negative")?;
            changed("")
        }
        "min_compat_client" => {
            let known = (1..=release as u8).map(ReleaseNumber).find(|known| known.name() == value);
            let Some(known) = known else {
                return invalid(format!("version {value} is not recognized"));
            };
            fs.required_client_features = feature_of_release(known);
            changed(
                "WARNING: setting min_compat_client is deprecated and may not do what you want.\nThe oldest release to set is \
                 octopus.\nPlease migrate to `ceph fs required_client_features ...`.",
            )
        }
        _ => invalid(format!("unknown variable {variable}")),
    }
}

/// Returns the client feature bit that a release introduced.
fn feature_of_release(release: ReleaseNumber) -> FeatureBits {
    let bit = match release.0 {
        0..=9 => None,
        10 => Some(5),
        11 => Some(6),
        12 => Some(7),
        13 => Some(8),
        14 => Some(12),
        _ => Some(13),
    };
    bit.into_iter().collect()
}

/// Parses an integer that must be at least `min` and fit its field.
fn at_least<T: TryFrom<i64>>(variable: &str, value: &str, min: i64, rule: &str) -> Result<T, Failure> {
    let invalid = || refused(Errno::EINVAL, format!("{variable} requires an integer value"));
    match value.parse::<i64>().map_err(|_| invalid())? {
        number if number < min => Err(refused(Errno::ERANGE, format!("{variable} {rule}"))),
        number => number.try_into().map_err(|_| invalid()),
    }
}

fn max_mds(value: &str) -> Result<i32, Failure> {
    let number = value.parse::<i32>();
    let number = number
        .map_err(|_| refused(Errno::EINVAL, format!("Expected option value to be integer, got '{value}'")))?;
    match number {
        ..1 => Err(refused(Errno::EINVAL, "You must specify at least one MDS")),
        257.. => Err(refused(Errno::EINVAL, "may not have more than 256 MDS ranks")),
        _ => Ok(number),
    }
}

/// Sets or clears a flag, and records that it was once allowed.
fn allow(fs: &mut MdsMap, flag: FsFlags, value: &str) -> Result<bool, Failure> {
    let on = parse_bool(value)?;
    fs.flags.set(flag, on);
    if on {
        let bits = (flag.0 & 0xff) as u8;
        fs.ever_allowed |= bits;
        fs.explicitly_allowed |= bits;
    }
    Ok(on)
}

/// Sets or clears a flag. `off_words` and `on_words` each hold the message for "unchanged", then for "changed".
fn toggle(fs: &mut MdsMap, flag: FsFlags, on: bool, off_words: [&str; 2], on_words: [&str; 2]) -> SetResult {
    let is_news = fs.flags.contains(flag) != on;
    fs.flags.set(flag, on);
    let words = if on { on_words } else { off_words };
    SetResult { text: words[usize::from(is_news)].into(), is_changed: is_news }
}

fn set_flag(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (flag, value) = (text(call, "flag_name"), text(call, "val"));
    if flag != "enable_multiple" {
        return Err(refused(Errno::EINVAL, format!("Unknown flag '{flag}'")));
    }
    let on = parse_bool(value).map_err(|failure| match failure {
        Failure::Refused(errno, text) => refused(errno, format!("{text}Invalid boolean value '{value}'")),
        halt @ Failure::Halt(_) => halt,
    })?;
    let map = edit(round);
    map.enable_multiple = on;
    map.ever_enabled_multiple |= on;
    Ok(done(round, ""))
}

fn set_default(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, _) = writable_fs(round, call, "fs_name")?;
    edit(round).default_fs = id;
    Ok(done(round, ""))
}
