//! Erasure-code profiles.
//!
//! ceph-mon loads the OSDs' plugins to complete a profile and to derive a pool's size and stripe width from it. This
//! monitor has a model of each plugin instead ([`Code`]). It must be exact: an OSD aborts on a pool that does not match.

mod clay;
mod code;
mod isa;
mod jerasure;
mod lrc;
mod profile;
mod shec;

use mon_options::opt;
use mon_osdmap::Text;
use mon_osdmap::map::ErasureCodeProfile;
use mon_osdmap::pool::PoolType;
use mon_types::release::Release;
use serde_json::json;

pub(super) use self::code::{Code, Placement};
use self::profile::Profile;
use crate::command::format::text_or_json;
use crate::command::limits::check_utf8;
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::osd::epoch::pending::{changed, request_epoch};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round, View};

pub(super) const COMMANDS: &[Command] = &[
    read("osd erasure-code-profile ls", "list erasure-code profiles", |read, call| {
        let names: Vec<String> =
            read.maps.osd.map.erasure_code_profiles.keys().map(ToString::to_string).collect();
        let text = || names.iter().map(|name| format!("{name}\n")).collect();
        Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || json!(names))))
    }),
    read("osd erasure-code-profile get", "print an erasure-code profile", get),
    write(
        "osd erasure-code-profile set",
        "create an erasure-code profile, for example: k=4 m=2 crush-failure-domain=host",
        set,
    ),
    write("osd erasure-code-profile rm", "remove an erasure-code profile that no pool uses", remove),
];

/// The profile for pools and rules that do not name one.
pub(super) const DEFAULT: &str = "default";

/// Limit on a profile's name and settings together. Every OSD map carries all profiles.
const PROFILE_BYTES_MAX: usize = 64 << 10;

fn invalid(text: impl Into<String>) -> Failure {
    Failure::refused(Errno::EINVAL, text)
}

fn name_arg(call: &Call) -> &str {
    call.arguments.text("name").unwrap_or_default()
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let name = name_arg(call);
    let stored = read.maps.osd.map.erasure_code_profiles.get(&Text::from(name));
    let unknown = || Failure::refused(Errno::ENOENT, format!("unknown erasure code profile '{name}'"));
    let Profile(settings) = stored.ok_or_else(unknown)?.into();
    let text = || settings.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || json!(settings))))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = name_arg(call);
    let map = round.next_osdmap();
    let users: Vec<_> = map
        .pools()
        .filter(|(_, pool)| pool.kind == PoolType::Erasure && pool.erasure_code_profile == *name)
        .map(|(id, _)| map.pool_name_or_empty(id))
        .collect();
    if !users.is_empty() {
        let text = format!("{} pool(s) are using the erasure code profile '{name}'", users.join(" "));
        return Err(Failure::refused(Errno::EBUSY, text));
    }
    if map.erasure_code_profile(name).is_none() {
        let text = format!("erasure-code-profile {name} does not exist");
        return Ok(Prepared::unchanged(CommandReply::done(text)));
    }
    map.next.new_erasure_code_profiles.remove(&Text::from(name));
    map.next.old_erasure_code_profiles.push(name.into());
    Ok(changed(round, ""))
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, words) = (name_arg(call), call.arguments.texts("profile"));
    let (release, force) = (round.identity.release, call.arguments.switch("force"));
    if name.len() + words.iter().map(|word| word.len() + 1).sum::<usize>() > PROFILE_BYTES_MAX {
        return Err(invalid(format!("erasure-code profile is larger than {PROFILE_BYTES_MAX} bytes")));
    }
    let mut profile = with_defaults(&round.view, &words)?;
    if let Some(domain) = profile.get("crush-failure-domain")
        && round.next_crush().type_named(domain).is_none()
    {
        let text = format!("erasure-code-profile {profile} contains an invalid failure-domain \"{domain}\"");
        return Err(invalid(text));
    }
    normalize(release, &mut profile, force)?;
    if let Some(mut existing) = round.next_osdmap().erasure_code_profile(name).map(Profile::from) {
        match normalize(release, &mut existing, force) {
            Ok(()) if existing == profile => return Ok(Prepared::unchanged(CommandReply::default())),
            Err(failure) if !force => return Err(failure),
            // Unlike in ceph-mon, an invalid profile can be replaced. That repairs the pools that use it.
            Ok(()) | Err(_) => {}
        }
        if !force {
            let text = format!(
                "will not override erasure code profile {name} because the existing profile {existing} is \
                 different from the proposed profile {profile}"
            );
            return Err(Failure::refused(Errno::EPERM, text));
        }
        if release >= Release::Reef && !call.arguments.switch("yes_i_really_mean_it") {
            let text = "overriding erasure code profile can be DANGEROUS; add --yes-i-really-mean-it to do it anyway";
            return Err(Failure::refused(Errno::EPERM, text));
        }
    }
    store(round, name, &profile)?;
    Ok(changed(round, ""))
}

fn store(round: &mut Round<'_>, name: &str, profile: &Profile) -> Result<(), Failure> {
    let old = round.next_osdmap().erasure_code_profile(name).map(Profile::from);
    if old.is_none() {
        check_utf8("name", name)?;
    }
    for (key, value) in &profile.0 {
        if old.as_ref().and_then(|old| old.0.get(key)) != Some(value) {
            check_utf8("profile", key)?;
            check_utf8("profile", value)?;
        }
    }
    let next = round.next_osdmap().next;
    next.old_erasure_code_profiles.retain(|old| *old != *name);
    next.new_erasure_code_profiles.insert(name.into(), profile.into());
    request_epoch(round);
    Ok(())
}

fn configured_default_profile(view: &View<'_>) -> Result<Profile, Failure> {
    Profile::parse(&view.option(opt::OSD_POOL_DEFAULT_ERASURE_CODE_PROFILE))
}

/// Returns the default profile of a new cluster, or `None` if `osd_pool_default_erasure_code_profile` does not
/// parse.
pub(super) fn initial_profile(view: &View<'_>) -> Option<ErasureCodeProfile> {
    configured_default_profile(view).ok().map(|profile| (&profile).into())
}

/// Recreates the default profile if it is the one named and was removed, and returns whether it did. Ceph stores it
/// `normalized` for a new rule, and as configured for a new pool.
pub(super) fn restore_default(round: &mut Round<'_>, name: &str, normalized: bool) -> Result<bool, Failure> {
    if name != DEFAULT || round.next_osdmap().erasure_code_profile(name).is_some() {
        return Ok(false);
    }
    let mut profile = configured_default_profile(&round.view)?;
    if normalized {
        normalize(round.identity.release, &mut profile, true)?;
    }
    store(round, name, &profile)?;
    Ok(true)
}

/// Loads the erasure code of a profile in the pending map.
pub(super) fn load_code(round: &mut Round<'_>, name: &str) -> Result<Code, Failure> {
    let release = round.identity.release;
    Code::from_stored(
        release,
        round.next_osdmap().erasure_code_profile(name).unwrap_or(&ErasureCodeProfile::new()),
    )
}

/// Merges `key=value` words into the configured default profile. Its settings do not apply to another plugin.
fn with_defaults(view: &View<'_>, words: &[&str]) -> Result<Profile, Failure> {
    let mut defaults = configured_default_profile(view)?;
    let mut given = Profile::default();
    for word in words {
        let (key, value) = word.split_once('=').unwrap_or((word, ""));
        if let Some(rest) = key.strip_prefix("ruleset-").filter(|_| word.contains('=')) {
            return Err(invalid(format!(
                "property '{key}' is no longer supported; try 'crush-{rest}' instead"
            )));
        }
        given.set(key, value);
    }
    if given.get("plugin").is_some_and(|plugin| Some(plugin) != defaults.get("plugin")) {
        return Ok(given);
    }
    defaults.0.append(&mut given.0);
    Ok(defaults)
}

/// Completes a profile with its plugin's defaults, and validates it.
fn normalize(release: Release, profile: &mut Profile, force: bool) -> Result<(), Failure> {
    let code = Code::load(release, profile)?;
    if profile.get("plugin").is_some_and(|plugin| plugin.starts_with("jerasure")) && !code.mapping.is_empty()
    {
        // OSDs would accept one of the right length, but ceph-mon accepts none.
        return Err(invalid("the jerasure plugin does not support mapping"));
    }
    let Some(unit) = code.stripe_unit else { return Ok(()) };
    let padded = code.chunk_size(u64::from(unit) * u64::from(code.data_chunks));
    if padded != u64::from(unit) {
        return Err(invalid(format!(
            "stripe_unit {unit} does not match ec profile alignment. Would be padded to {padded}"
        )));
    }
    if !unit.is_multiple_of(4096) && !force {
        return Err(invalid(
            "stripe_unit should be a multiple of 4096 bytes for best performance.use --force to override this check",
        ));
    }
    code.stripe_width(unit.into()).map(drop)
}
