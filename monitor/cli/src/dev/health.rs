//! What a development cluster need not warn of.

use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use mon_types::entity::{EntityName, EntityType};
use mon_types::release::Release;
use serde_json::json;

use crate::dev::cluster::Cluster;
use mon_daemon::startup::exit::{Exit, Failed};

/// What Ceph 20 says of keys that clients of 16 and 18 can read, which is what they are made for here.
const KEY_TYPES: [&str; 3] =
    ["AUTH_INSECURE_CLIENT_KEY_TYPE", "AUTH_INSECURE_KEYS_ALLOWED", "AUTH_INSECURE_KEYS_CREATABLE"];
const PATIENCE: Duration = Duration::from_secs(30);

/// Mutes in a new cluster what would be the first thing that one sees of it, and is as it was asked for.
pub(crate) fn mute_key_types(cluster: &Cluster) -> Result<(), Failed> {
    if cluster.release < Release::Tentacle || cluster.strict_ciphers {
        return Ok(());
    }
    let failed = |error: &dyn std::fmt::Display| {
        Failed::new(
            Exit::Failure,
            format!("the cluster is up, but cannot be asked to mute warnings: {error}"),
        )
    };
    let admin = EntityName::new(EntityType::Client, "admin");
    let target = Target::from_conf(&cluster.conf(), admin, None).map_err(|error| failed(&error))?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|error| failed(&error))?;
    let mute = async {
        let client = Client::open(target).await.map_err(|error| failed(&error))?;
        for code in KEY_TYPES {
            let command = json!({ "prefix": "health mute", "code": code, "sticky": true }).to_string();
            let reply = client.command(command, Bytes::new()).await.map_err(|error| failed(&error))?;
            if reply.code < 0 {
                return Err(failed(&reply.message));
            }
        }
        Ok(())
    };
    runtime
        .block_on(async { tokio::time::timeout(PATIENCE, mute).await })
        .map_err(|_| failed(&"no answer in time"))?
}
