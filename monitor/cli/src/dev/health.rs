//! Muting of the health warnings that are expected in a development cluster.

use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use mon_types::entity::{EntityName, EntityType};
use mon_types::release::Release;
use serde_json::json;

use crate::dev::cluster::Cluster;
use mon_daemon::exit::{Exit, Failed};

/// Ceph 20's warnings about keys that Ceph 16 and 18 clients can read. A development cluster uses such keys on
/// purpose.
const KEY_TYPE_WARNINGS: [&str; 3] =
    ["AUTH_INSECURE_CLIENT_KEY_TYPE", "AUTH_INSECURE_KEYS_ALLOWED", "AUTH_INSECURE_KEYS_CREATABLE"];
const MUTE_TIMEOUT: Duration = Duration::from_secs(30);

/// Mutes the key type warnings, which a new cluster would otherwise show from the start for the requested key type.
pub(crate) fn mute_key_types(cluster: &Cluster) -> Result<(), Failed> {
    if cluster.release < Release::Tentacle || cluster.strict_ciphers {
        return Ok(());
    }
    let failed = |error: &dyn std::fmt::Display| {
        Failed::new(Exit::Failure, format!("the cluster is up, but muting its warnings failed: {error}"))
    };
    let admin = EntityName::new(EntityType::Client, "admin");
    let target = Target::from_conf(&cluster.conf(), admin, None).map_err(|error| failed(&error))?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|error| failed(&error))?;
    let mute = async {
        let client = Client::open(target).await.map_err(|error| failed(&error))?;
        for code in KEY_TYPE_WARNINGS {
            let command = json!({ "prefix": "health mute", "code": code, "sticky": true }).to_string();
            let reply = client.command(command, Bytes::new()).await.map_err(|error| failed(&error))?;
            if reply.code < 0 {
                return Err(failed(&reply.message));
            }
        }
        Ok(())
    };
    runtime
        .block_on(async { tokio::time::timeout(MUTE_TIMEOUT, mute).await })
        .map_err(|_| failed(&"timed out"))?
}
