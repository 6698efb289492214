//! `fs add_data_pool` and `fs rm_data_pool`.

use mon_types::osd::PoolId;

use super::{refused, text, writable_fs};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::pending::{done, edit_fs};
use crate::service::osd::cephfs::{self, PoolRole};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("fs add_data_pool", "add a data pool to a file system", add),
    write("fs rm_data_pool", "remove a data pool from a file system", remove),
];

fn add(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    let (name, data_pools) = (fs.mds_map.fs_name.clone(), fs.mds_map.data_pools.clone());
    let pool = cephfs::lookup_pool_or_id(round, text(call, "pool"))?;
    let advice = cephfs::check_pool(round, pool, PoolRole::Data, false, false)?;
    if data_pools.contains(&pool) {
        return Ok(done(round, format!("{advice}data pool {pool} is already on fs {name}")));
    }
    cephfs::tag_pools(round, &name, PoolId::NONE, &[pool]);
    if let Some(fs) = edit_fs(round, id) {
        fs.data_pools.push(pool);
    }
    Ok(Prepared::changed(CommandReply::done(format!("{advice}added data pool {pool} to fsmap"))))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let wanted = text(call, "pool");
    let (id, fs) = writable_fs(round, call, "fs_name")?;
    let default_pool = fs.mds_map.data_pools.first().copied();
    let pool = cephfs::lookup_pool_or_id(round, wanted)?;
    if pool.0 < 0 {
        return Err(refused(Errno::EINVAL, format!("invalid pool id '{wanted}'")));
    }
    if default_pool == Some(pool) {
        return Err(refused(Errno::EINVAL, "cannot remove default data pool"));
    }
    let Some(fs) = edit_fs(round, id) else { return Ok(done(round, "")) };
    let count = fs.data_pools.len();
    fs.data_pools.retain(|known| *known != pool);
    let is_gone = fs.data_pools.len() < count;
    Ok(done(round, if is_gone { format!("removed data pool {pool} from fsmap") } else { String::new() }))
}
