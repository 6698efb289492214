//! Pool quotas.

use serde_json::json;

use mon_options::value::number::{count, size};

use super::{pool_arg, refused, store_and_reply, unrecognized_pool};
use crate::command::format::text_or_json;
use crate::command::units;
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd pool set-quota", "limit a pool's objects or bytes; 0 is no limit", set),
    read("osd pool get-quota", "print a pool's quotas and usage", get).xml(Xml::Root("pool_quotas")),
];

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (field, value, name) = (text("field"), text("val"), text("pool"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    let (quota, parsed) = match field {
        "max_objects" => (&mut pool.quota_max_objects, count(value)),
        "max_bytes" => (&mut pool.quota_max_bytes, size(round.identity.release, value)),
        _ => {
            let text = format!("unrecognized field '{field}'; should be 'max_bytes' or 'max_objects'");
            return Err(refused(Errno::EINVAL, text));
        }
    };
    *quota = parsed.map_err(|why| refused(Errno::EINVAL, format!("error parsing value '{value}': {why}")))?;
    // Ceph prints the quota as a signed number.
    let text = format!("set-quota {field} = {} for pool {name}", quota.cast_signed());
    store_and_reply(round, id, pool, text)
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (map, name) = (&read.maps.osd.map, call.arguments.text("pool").unwrap_or_default());
    let found = map.pool_named(name).and_then(|id| Some((id, map.pool(id)?)));
    let (id, pool) = found.ok_or_else(|| unrecognized_pool(name))?;
    let (objects, bytes) = match read.maps.mgrstat.stat.digest.pool(id.0) {
        Some(usage) => (usage.stats.sum.objects, usage.stats.sum.bytes),
        // The pool is newer than the manager's last report. Scripts rely on ceph-mon's slower commits to hide this gap.
        None if read.maps.mgr.map.active_gid != 0 => (0, 0),
        None => return Err(refused(Errno::ENOENT, format!("no stats for pool '{name}'"))),
    };
    let text = || {
        let max_objects = match pool.quota_max_objects {
            0 => "N/A".to_owned(),
            quota => format!("{} objects  (current num objects: {objects} objects)", units::count(quota)),
        };
        let max_bytes = match pool.quota_max_bytes {
            0 => "N/A".to_owned(),
            quota => format!("{}  (current num bytes: {bytes} bytes)", units::bytes(quota)),
        };
        format!("quotas for pool '{name}':\n  max objects: {max_objects}\n  max bytes  : {max_bytes}\n")
    };
    let json = || {
        json!({
            "pool_name": name,
            "pool_id": id.0,
            "quota_max_objects": pool.quota_max_objects,
            "current_num_objects": objects,
            "quota_max_bytes": pool.quota_max_bytes,
            "current_num_bytes": bytes,
        })
    };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}
