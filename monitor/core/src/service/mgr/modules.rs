//! Modules of managers: which are enabled, and their options.

use std::collections::{BTreeMap, BTreeSet};

use mon_options::{Level, ModuleOption, OptionFlags, OptionType, Schema, opt};
use mon_types::mgrmap::{self, MgrMap, ModuleInfo};
use mon_types::release::Release;

use super::{Committed, current, edit};
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, View};

pub(super) const COMMANDS: &[Command] = &[
    write("mgr module enable", "enable a manager module", enable),
    write("mgr module disable", "disable a manager module", disable),
    write("mgr module force disable", "disable an always-on manager module", force_disable),
];

/// Modules that are always on in every release.
const ALWAYS_ON: [&str; 10] = [
    "balancer",
    "crash",
    "devicehealth",
    "orchestrator",
    "pg_autoscaler",
    "progress",
    "rbd_support",
    "status",
    "telemetry",
    "volumes",
];
/// The modules that were always on in 14, which 16 still lists.
const ALWAYS_ON_NAUTILUS: [&str; 8] =
    ["balancer", "crash", "devicehealth", "orchestrator_cli", "progress", "rbd_support", "status", "volumes"];
const NAUTILUS: u32 = 14;
const OCTOPUS: u32 = 15;

/// Returns the always-on modules, by release.
pub(super) fn always_on(release: Release) -> BTreeMap<u32, BTreeSet<String>> {
    let set = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<BTreeSet<_>>();
    let mut all: BTreeMap<_, _> =
        (OCTOPUS..=release as u32).map(|release| (release, set(&ALWAYS_ON))).collect();
    if release == Release::Pacific {
        all.insert(NAUTILUS, set(&ALWAYS_ON_NAUTILUS));
    }
    all
}

/// Returns the modules that are enabled in a new cluster (`mgr_initial_modules`).
pub(super) fn initial(view: &View<'_>) -> BTreeSet<String> {
    let modules = view.option(opt::MGR_INITIAL_MODULES);
    modules.split([' ', '\t', ',', ';']).filter(|name| !name.is_empty()).map(String::from).collect()
}

/// Corrects the modules that are always on, if a leader of another release wrote the map.
pub(super) fn keep_always_on(round: &mut Round<'_>) {
    let wanted = always_on(round.identity.release);
    if current(round).always_on != wanted {
        edit(round).always_on = wanted;
    }
    // The always-on module `orchestrator` has replaced it.
    if current(round).modules.contains("orchestrator_cli") {
        edit(round).modules.remove("orchestrator_cli");
    }
}

/// Returns the always-on modules of the release that this monitor presents.
pub(super) fn always_on_for_release(map: &MgrMap, release: Release) -> &BTreeSet<String> {
    static NONE: BTreeSet<String> = BTreeSet::new();
    map.always_on.get(&(release as u32)).unwrap_or(&NONE)
}

/// Returns the schema of the config database: the release's options and those of the active manager's modules.
pub(crate) fn options<'a>(view: &View<'a>) -> &'a Schema {
    let (release, Committed { map, options, .. }) = (view.identity.release, &*view.maps.mgr);
    options.get_or_init(|| {
        let mut options = Schema::new(release);
        options.set_modules(map.available_modules.iter().flat_map(|module| {
            let known = module.options.values().filter_map(|option| Some((option, module_option(option)?)));
            known.map(|(option, known)| (module.name.clone(), option.name.clone(), known))
        }));
        options
    })
}

/// Converts a module option. Returns `None` for a value type that only newer managers have.
fn module_option(option: &mgrmap::ModuleOption) -> Option<ModuleOption> {
    let list = |words: &BTreeSet<String>| words.iter().cloned().collect();
    // ceph-mon applies the limits only if the module declares both (`MgrMonitor::update_from_paxos`).
    let has_limits = !option.min.is_empty() && !option.max.is_empty();
    let limit = |text: &str| if has_limits { text.to_owned() } else { String::new() };
    Some(ModuleOption {
        kind: OptionType::from_number(option.kind)?,
        level: Level::from_number(option.level),
        flags: OptionFlags(option.flags),
        default: option.default.clone(),
        min: limit(&option.min),
        max: limit(&option.max),
        allowed: list(&option.allowed),
        desc: option.desc.clone(),
        long_desc: option.long_desc.clone(),
        tags: list(&option.tags),
        see_also: list(&option.see_also),
    })
}

/// Completes a command. As in Ceph, every accepted command creates an epoch, even if it changed nothing.
fn done(round: &mut Round<'_>, text: impl Into<String>) -> Prepared {
    edit(round);
    Prepared::changed(CommandReply::done(text))
}

fn module(call: &Call) -> Result<&str, Failure> {
    let module = call.arguments.text("module").filter(|module| !module.is_empty());
    module.ok_or_else(|| Failure::refused(Errno::EINVAL, "name a module"))
}

fn is_always_on(round: &Round<'_>, module: &str) -> bool {
    always_on_for_release(current(round), round.identity.release).contains(module)
}

fn is_force_disabled(round: &Round<'_>, module: &str) -> bool {
    current(round).force_disabled.as_ref().is_some_and(|disabled| disabled.contains(module))
}

fn enable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (module, force) = (module(call)?, call.arguments.switch("force"));
    if is_always_on(round, module) && !is_force_disabled(round, module) {
        return Ok(done(round, format!("module '{module}' is already enabled (always-on)")));
    }
    let map = current(round);
    let find = |modules: &[ModuleInfo]| modules.iter().position(|known| known.name == module);
    let everywhere = map.standbys.values().all(|standby| find(&standby.available_modules).is_some());
    let here = find(&map.available_modules).and_then(|at| map.available_modules.get(at));
    match here.filter(|_| everywhere) {
        _ if force => {}
        None => {
            let text =
                format!("all mgr daemons do not support module '{module}', pass --force to force enablement");
            return Err(Failure::refused(Errno::ENOENT, text));
        }
        Some(ModuleInfo { can_run: false, error, .. }) => {
            let text = format!(
                "module '{module}' reports that it cannot run on the active manager daemon: {error} \
                 (pass --force to force enablement)"
            );
            return Err(Failure::refused(Errno::ENOENT, text));
        }
        Some(_) => {}
    }
    let map = edit(round);
    let is_back = map.force_disabled.as_mut().is_some_and(|disabled| disabled.remove(module));
    let is_new = is_back || map.modules.insert(module.to_owned());
    Ok(done(round, if is_new { String::new() } else { format!("module '{module}' is already enabled") }))
}

fn disable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let module = module(call)?;
    if is_always_on(round, module) {
        let text = format!("module '{module}' cannot be disabled (always-on)");
        return Err(match round.identity.release {
            Release::Pacific | Release::Quincy | Release::Reef => Failure::refused(Errno::EINVAL, text),
            Release::Squid | Release::Tentacle => {
                let way = "use 'ceph mgr module force disable' command to disable an always-on module";
                Failure::refused(Errno::EPERM, format!("{text}, {way}"))
            }
        });
    }
    let was_there = edit(round).modules.remove(module);
    Ok(done(round, if was_there { String::new() } else { format!("module '{module}' is already disabled") }))
}

fn force_disable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let module = module(call)?;
    if !is_always_on(round, module) {
        let text = format!("Always-on module named \"{module}\" does not exist");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    if current(round).modules.contains(module) {
        let text = format!("module '{module}' was enabled explicitly, so it does not count as always-on");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    if is_force_disabled(round, module) {
        return Ok(done(round, format!("Module \"{module}\" is already disabled")));
    }
    if !call.arguments.switch("yes_i_really_mean_it") {
        let text = "other Ceph tools depend on this module and its commands: disable it only while it causes problems; \
                    to do so, add --yes-i-really-mean-it";
        return Err(Failure::refused(Errno::EPERM, text));
    }
    edit(round).force_disabled.get_or_insert_default().insert(module.to_owned());
    Ok(done(round, ""))
}
