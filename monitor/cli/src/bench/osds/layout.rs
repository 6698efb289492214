//! Registration of the fake OSDs: IDs, key and CRUSH locations.

use bytes::Bytes;
use mon_client::Client;
use mon_osdmap::OsdId;
use mon_osdmap::crush::{CrushMap, Location};
use mon_types::crypto_key::CryptoKey;
use serde_json::json;

use super::{BenchError, bad_reply, command, osdmap, run_limited};

const OSDS_PER_HOST: u16 = 10;
pub(super) const OSDS_PER_RACK: u16 = 40;
/// A CRUSH weight of 1.
const WEIGHT: u32 = 0x1_0000;
pub(super) const CLASS: &str = "hdd";

pub(super) fn host(id: OsdId) -> String {
    format!("host{}", id.0 / i32::from(OSDS_PER_HOST))
}

/// Registers `count` OSDs, and returns the key that they all share.
pub(super) async fn register(admin: &Client, count: u16) -> Result<CryptoKey, BenchError> {
    // Let the monitors generate the key, so that it has a type that they accept.
    const NEW_KEY: &str = "auth get-or-create-key";
    let secret = command(admin, NEW_KEY, json!({"entity": "client.mon-bench"}), Bytes::new()).await?;
    let secret = String::from_utf8_lossy(&secret).trim().to_owned();
    let input = Bytes::from(json!({"cephx_secret": secret}).to_string());
    command(admin, "osd setmaxosd", json!({"newmax": count}), Bytes::new()).await?;
    let new = |id| {
        let (admin, input) = (admin.clone(), input.clone());
        async move { command(&admin, "osd new", json!({"uuid": uuid::Uuid::new_v4(), "id": id}), input).await }
    };
    run_limited((0..count).map(new)).await?;

    let map = osdmap(admin).await?;
    let mut crush = CrushMap::clone(&map.crush);
    for id in 0..count {
        let (host, rack) = (host(OsdId(id.into())), format!("rack{}", id / OSDS_PER_RACK));
        let place = [("host", host), ("rack", rack), ("root", "default".into())];
        let place = Location(place.map(|(kind, name)| (kind.to_owned(), name)).into());
        let placed = crush.set_item(id.into(), WEIGHT, &format!("osd.{id}"), &place);
        placed.map_err(|error| bad_reply("osd getmap", &error))?;
    }
    // Each change of a class would rebuild the shadow trees.
    let class = crush.create_class(CLASS);
    crush.item_classes.extend((1..count).map(|id| (id.into(), class)));
    crush.set_device_class(0, CLASS).map_err(|error| bad_reply("osd getmap", &error))?;
    command(admin, "osd setcrushmap", json!({}), crush.to_bytes(map.encode_features()).into()).await?;
    secret.parse().map_err(|error| bad_reply(NEW_KEY, &error))
}
