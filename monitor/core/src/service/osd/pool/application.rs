//! Pool application tags: `rbd`, `cephfs`, `rgw` or a custom name.

use std::collections::BTreeMap;

use mon_osdmap::Text;
use mon_osdmap::pool::Pool;
use serde_json::{Map, Value};

use super::{pool_arg, refused, store_with_last_change, unrecognized_pool};
use crate::command::format::json as to_json;
use crate::command::limits::check_utf8;
use crate::command::xml;
use crate::effect::CommandReply;
use crate::service::command::{Command, Xml, read, write};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write(
        "osd pool application enable",
        "tag a pool with an application, such as rbd, cephfs or rgw",
        enable,
    ),
    write("osd pool application disable", "remove an application tag from a pool", disable),
    write("osd pool application set", "set an application metadata key on a pool", set),
    write("osd pool application rm", "remove an application metadata key from a pool", remove),
    read("osd pool application get", "print the applications of pools and their metadata", get)
        .xml(Xml::Plain),
];

/// Limits: applications per pool, metadata keys per application, and bytes per name, key or value.
const APPLICATIONS_MAX: usize = 4;
const KEYS_MAX: usize = 64;
const LENGTH_MAX: usize = 128;

fn text_arg<'a>(call: &'a Call, name: &str) -> &'a str {
    call.arguments.text(name).unwrap_or_default()
}

fn not_enabled(app: &str, pool: &str) -> String {
    format!("application '{app}' is not enabled on pool '{pool}'")
}

fn enable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, app) = (text_arg(call, "pool"), text_arg(call, "app"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    if app.is_empty() {
        return Err(refused(Errno::EINVAL, "application name must be provided"));
    }
    if pool.is_tier() {
        return Err(refused(Errno::EINVAL, "application must be enabled on base tier"));
    }
    let confirmed = call.arguments.switch("yes_i_really_mean_it");
    let apps = &mut pool.application_metadata;
    if !apps.is_empty() && !apps.contains_key(&Text::from(app)) && !confirmed {
        let text = format!(
            "Are you SURE? Pool '{name}' already has an enabled application; pass --yes-i-really-mean-it to proceed anyway"
        );
        return Err(refused(Errno::EPERM, text));
    }
    if !apps.contains_key(&Text::from(app)) && apps.len() >= APPLICATIONS_MAX {
        let text = format!("too many enabled applications on pool '{name}'; max {APPLICATIONS_MAX}");
        return Err(refused(Errno::EINVAL, text));
    }
    if app.len() > LENGTH_MAX {
        return Err(refused(
            Errno::EINVAL,
            format!("application name '{app}' too long; max length {LENGTH_MAX}"),
        ));
    }
    if !apps.contains_key(&Text::from(app)) {
        check_utf8("app", app)?;
    }
    apps.entry(app.into()).or_default();
    store_with_last_change(round, id, pool, format!("enabled application '{app}' on pool '{name}'"))
}

fn disable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, app) = (text_arg(call, "pool"), text_arg(call, "app"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    if !call.arguments.switch("yes_i_really_mean_it") {
        let text = "Are you SURE? Disabling an application within a pool might result in loss of application functionality; \
                    pass --yes-i-really-mean-it to proceed anyway";
        return Err(refused(Errno::EPERM, text));
    }
    if pool.application_metadata.remove(&Text::from(app)).is_none() {
        return Ok(Prepared::unchanged(CommandReply::done(not_enabled(app, name))));
    }
    store_with_last_change(round, id, pool, format!("disable application '{app}' on pool '{name}'"))
}

/// Returns the metadata of an application, which must be enabled.
fn app_metadata<'a>(
    pool: &'a mut Pool,
    name: &str,
    app: &str,
) -> Result<&'a mut BTreeMap<Text, Text>, Failure> {
    let metadata = pool.application_metadata.get_mut(&Text::from(app));
    metadata.ok_or_else(|| refused(Errno::ENOENT, not_enabled(app, name)))
}

/// Rejects `all` as a key or value, because it is the wildcard in OSD caps (`tag cephfs data=all`).
fn check_not_wildcard(call: &Call) -> Result<(), Failure> {
    match ["key", "value"].into_iter().find(|argument| text_arg(call, argument) == "all") {
        Some(argument) => Err(refused(Errno::EINVAL, format!("{argument} cannot be 'all'"))),
        None => Ok(()),
    }
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, app, key, value) =
        (text_arg(call, "pool"), text_arg(call, "app"), text_arg(call, "key"), text_arg(call, "value"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    check_not_wildcard(call)?;
    if pool.is_tier() {
        return Err(refused(Errno::EINVAL, "application metadata must be set on base tier"));
    }
    let metadata = app_metadata(&mut pool, name, app)?;
    if key.is_empty() {
        return Err(refused(Errno::EINVAL, "key must be provided"));
    }
    if !metadata.contains_key(&Text::from(key)) && metadata.len() >= KEYS_MAX {
        let text = format!("too many keys set for application '{app}' on pool '{name}'; max {KEYS_MAX}");
        return Err(refused(Errno::EINVAL, text));
    }
    if key.len() > LENGTH_MAX {
        // ceph-mon prints the application here, not the key.
        return Err(refused(Errno::EINVAL, format!("key '{app}' too long; max length {LENGTH_MAX}")));
    }
    if value.len() > LENGTH_MAX {
        return Err(refused(Errno::EINVAL, format!("value '{value}' too long; max length {LENGTH_MAX}")));
    }
    if !metadata.contains_key(&Text::from(key)) {
        check_utf8("key", key)?;
    }
    metadata.insert(key.into(), value.into());
    store_with_last_change(
        round,
        id,
        pool,
        format!("set application '{app}' key '{key}' to '{value}' on pool '{name}'"),
    )
}

fn no_key(app: &str, name: &str, key: &str) -> String {
    format!("application '{app}' on pool '{name}' does not have key '{key}'")
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, app, key) = (text_arg(call, "pool"), text_arg(call, "app"), text_arg(call, "key"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    check_not_wildcard(call)?;
    if app_metadata(&mut pool, name, app)?.remove(&Text::from(key)).is_none() {
        return Ok(Prepared::unchanged(CommandReply::done(no_key(app, name, key))));
    }
    store_with_last_change(
        round,
        id,
        pool,
        format!("removed application '{app}' key '{key}' on pool '{name}'"),
    )
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let json = |metadata: &BTreeMap<Text, Text>| -> Value {
        let all = metadata.iter().map(|(key, value)| (key.to_string(), Value::from(value.to_string())));
        all.collect::<Map<_, _>>().into()
    };
    let apps = |pool: &Pool| -> Value {
        let all = pool.application_metadata.iter().map(|(app, metadata)| (app.to_string(), json(metadata)));
        all.collect::<Map<_, _>>().into()
    };
    let (name, app, key) = (text_arg(call, "pool"), text_arg(call, "app"), text_arg(call, "key"));
    // A single value is printed as it is, even if it looks like JSON.
    let print = |root: &str, value: Value| {
        Ok(xml::reply(
            &call.arguments,
            Some(root),
            CommandReply::output(to_json(call.arguments.format(), &value)),
        ))
    };
    if name.is_empty() {
        let pools = map.pools.iter().map(|(id, pool)| (map.pool_name_or_empty(*id), apps(pool)));
        return print("pools", pools.collect::<Map<_, _>>().into());
    }
    let pool = map.pool_named(name).and_then(|id| map.pool(id)).ok_or_else(|| unrecognized_pool(name))?;
    if app.is_empty() {
        return print(name, apps(pool));
    }
    let metadata = pool.application_metadata.get(&Text::from(app));
    let metadata = metadata
        .ok_or_else(|| refused(Errno::ENOENT, format!("pool '{name}' has no application '{app}'")))?;
    if key.is_empty() {
        return print(app, json(metadata));
    }
    let value =
        metadata.get(&Text::from(key)).ok_or_else(|| refused(Errno::ENOENT, no_key(app, name, key)))?;
    Ok(CommandReply::output(format!("{value}\n")))
}
