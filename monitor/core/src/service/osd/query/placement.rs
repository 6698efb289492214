//! `osd map` and `pg map`: the mappings of objects and PGs.

use mon_osdmap::placement::PgMapping;
use mon_osdmap::{OsdId, PgId, object};
use mon_types::release::Release;
use serde_json::json;

use crate::command::format::text_or_json;
use crate::effect::CommandReply;
use crate::service::Read;
use crate::service::command::{Command, read};
use crate::service::request::{Call, Errno, Failure};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    read("osd map", "print the PG and the OSDs that an object maps to", map_object),
    read("pg map", "print the up set and the acting set of a PG", map_pg),
];

fn format_osds(osds: &[i32]) -> String {
    let osds: Vec<_> = osds.iter().map(ToString::to_string).collect();
    format!("[{}]", osds.join(","))
}

fn map_object(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (name, object, space) = (text("pool"), text("object"), text("nspace"));
    let found = map.pool_named(name).and_then(|id| Some((id, map.pool(id)?)));
    let (id, pool) =
        found.ok_or_else(|| Failure::refused(Errno::ENOENT, format!("pool {name} does not exist")))?;
    let raw = object::raw_pg(id, space, object);
    let pgid = object::raw_pg_to_pg(raw, pool);
    let placed = map.placement().place(pgid).unwrap_or_default();
    let PgMapping { up, up_primary, acting, acting_primary } = &placed;
    let (up_primary, acting_primary) = (up_primary.unwrap_or(-1), acting_primary.unwrap_or(-1));
    let shown = if space.is_empty() { object.to_owned() } else { format!("{space}/{object}") };
    let epoch = map.epoch;
    // Unlike `pg map`, this command names a missing shard.
    let format_osds = |osds| format_osds(osds).replace(&OsdId::NONE.0.to_string(), "NONE");
    let text = || {
        format!(
            "osdmap e{epoch} pool '{name}' ({id}) object '{shown}' -> pg {raw} ({pgid}) -> up ({}, p{up_primary}) acting \
             ({}, p{acting_primary})\n",
            format_osds(up),
            format_osds(acting)
        )
    };
    let json = || {
        json!({
            "epoch": epoch,
            "pool": name,
            "pool_id": id.0,
            "objname": shown,
            "raw_pgid": raw.to_string(),
            "pgid": pgid.to_string(),
            "up": up,
            "up_primary": up_primary,
            "acting": acting,
            "acting_primary": acting_primary,
        })
    };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}

fn map_pg(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let text = call.arguments.text("pgid").unwrap_or_default();
    let raw: PgId =
        text.parse().map_err(|_| Failure::refused(Errno::EINVAL, format!("invalid pgid '{text}'")))?;
    // Pacific (16) and Quincy (17) also accept seeds beyond `pg_num`.
    let folds = read.identity.release < Release::Reef;
    let pool = map.pool(raw.pool).filter(|_| folds || map.has_pg(raw));
    let pool =
        pool.ok_or_else(|| Failure::refused(Errno::ENOENT, format!("pgid '{text}' does not exist")))?;
    let pgid = object::raw_pg_to_pg(raw, pool);
    let PgMapping { up, acting, .. } = map.placement().place(pgid).unwrap_or_default();
    let epoch = map.epoch;
    let text = || {
        format!(
            "osdmap e{epoch} pg {raw} ({pgid}) -> up {} acting {}\n",
            format_osds(&up),
            format_osds(&acting)
        )
    };
    let json = || {
        json!({
            "epoch": epoch,
            "raw_pgid": raw.to_string(),
            "pgid": pgid.to_string(),
            "up": up,
            "acting": acting,
        })
    };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}
