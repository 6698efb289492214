//! Commands for weight-sets: alternative CRUSH weights for one pool or for all, created by the balancer.

use mon_osdmap::PoolId;
use mon_osdmap::crush::{Alg, DEFAULT_CHOOSE_ARGS};
use serde_json::json;

use super::edit_crush;
use crate::command::format::{json as to_json, text_or_json};
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::osd::commands::upmap::LUMINOUS;
use crate::service::osd::epoch::pending::{changed, set_crush};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    read("osd crush weight-set ls", "list weight-sets", list),
    read("osd crush weight-set dump", "print all weight-sets", |read, call| {
        let sets = read.maps.osd.map.crush.dump_choose_args();
        Ok(CommandReply::output(to_json(call.arguments.format(), &sets)))
    }),
    write("osd crush weight-set create", "create a flat or positional weight-set for a pool", create),
    write(
        "osd crush weight-set create-compat",
        "create the compat weight-set, for all pools without their own",
        |round, _| {
            check_straw2(round)?;
            add(round, DEFAULT_CHOOSE_ARGS, 1, "compat weight-set already created".into())
        },
    ),
    write("osd crush weight-set rm", "remove the weight-set of a pool", |round, call| {
        let pool = pool_arg(round, call)?.0;
        remove(round, pool)
    }),
    write("osd crush weight-set rm-compat", "remove the compat weight-set", |round, _| {
        remove(round, DEFAULT_CHOOSE_ARGS)
    }),
    write("osd crush weight-set reweight", "set an item's weight in the weight-set of a pool", reweight),
    write(
        "osd crush weight-set reweight-compat",
        "set an item's weight in the compat weight-set",
        |round, call| {
            if !round.next_crush().choose_args.contains_key(&DEFAULT_CHOOSE_ARGS) {
                return Err(Failure::refused(Errno::ENOENT, "no backward-compatible weight-set"));
            }
            set_item_weights(round, call, DEFAULT_CHOOSE_ARGS)
        },
    ),
];

fn pool_arg(round: &mut Round<'_>, call: &Call) -> Result<PoolId, Failure> {
    let name = call.arguments.text("pool").unwrap_or_default();
    let missing = || Failure::refused(Errno::ENOENT, format!("pool '{name}' not found"));
    round.next_osdmap().pool_named(name).ok_or_else(missing)
}

fn list(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let name = |pool: &i64| match *pool {
        DEFAULT_CHOOSE_ARGS => "(compat)".to_owned(),
        pool => map.pool_name(PoolId(pool)).map_or_else(|| pool.to_string(), ToString::to_string),
    };
    let names: Vec<String> = map.crush.choose_args.keys().map(name).collect();
    let text = || names.iter().map(|name| format!("{name}\n")).collect();
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, || json!(names))))
}

fn add(round: &mut Round<'_>, pool: i64, positions: usize, exists: String) -> Result<Prepared, Failure> {
    let mut crush = round.next_crush().clone();
    if !crush.create_weight_set(pool, positions) {
        return Ok(Prepared::unchanged(CommandReply::done(exists)));
    }
    set_crush(round, crush);
    Ok(changed(round, ""))
}

/// Rejects a map with other than straw2 buckets, because only those use weight-sets.
fn check_straw2(round: &Round<'_>) -> Result<(), Failure> {
    if round.next_crush().all_buckets().all(|bucket| bucket.alg() == Alg::Straw2) {
        return Ok(());
    }
    Err(Failure::refused(Errno::EPERM, "crush map contains one or more bucket(s) that are not straw2"))
}

fn create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    check_straw2(round)?;
    let allowed = round.next_osdmap().require_min_compat_client();
    if allowed.0 != 0 && allowed < LUMINOUS {
        let text = format!(
            "require_min_compat_client {allowed} < luminous, which is required for per-pool weight-sets. Try 'ceph osd \
             set-require-min-compat-client luminous' before using the new interface"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    let id = pool_arg(round, call)?;
    let name = call.arguments.text("pool").unwrap_or_default();
    let positions = match call.arguments.text("mode") {
        Some("positional") => round.next_osdmap().pool(id).map_or(1, |pool| pool.size.into()),
        Some("flat") => 1,
        mode => {
            let text = format!("unrecognized weight-set mode '{}'", mode.unwrap_or_default());
            return Err(Failure::refused(Errno::EINVAL, text));
        }
    };
    add(round, id.0, positions, format!("weight-set for pool '{name}' already created"))
}

fn remove(round: &mut Round<'_>, pool: i64) -> Result<Prepared, Failure> {
    edit_crush(round, |crush| {
        crush.choose_args.remove(&pool);
        Ok(())
    })?;
    Ok(changed(round, ""))
}

fn reweight(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let id = pool_arg(round, call)?;
    let name = call.arguments.text("pool").unwrap_or_default();
    let positions = round.next_crush().weight_set_positions(id.0);
    let positions = positions
        .ok_or_else(|| Failure::refused(Errno::ENOENT, format!("no weight-set for pool '{name}'")))?;
    if call.arguments.floats("weight").len() != positions {
        let text = format!("must specify exact {positions} weight values");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    set_item_weights(round, call, id.0)
}

fn set_item_weights(round: &mut Round<'_>, call: &Call, pool: i64) -> Result<Prepared, Failure> {
    let name = call.arguments.text("item").unwrap_or_default();
    let missing = || Failure::refused(Errno::ENOENT, format!("item '{name}' does not exist"));
    let item = round.next_crush().item_named(name).ok_or_else(missing)?;
    let weights = call.arguments.floats("weight");
    edit_crush(round, |crush| crush.reweight_in_weight_set(pool, item, &weights))?;
    Ok(changed(round, ""))
}
