//! Initial auth state of a new cluster: the keys from mkfs, the admin and bootstrap keys that deployment tools expect,
//! rotating secrets, and a first block of global IDs.

use mon_types::entity::{EntityName, EntityType};
use mon_types::key_server::AuthChange;
use mon_types::keyring::Keyring;

use super::{keys, policy, rotate};
use crate::effect::Halt;
use crate::service::Round;

/// The first global id is above this one (`AuthMonitor`: 0x1000).
const GLOBAL_ID_START: u64 = 0x1000;

pub(super) fn create(round: &mut Round<'_>) -> Result<(), Halt> {
    if round.maps.auth.versions.last.0 > 0 || !round.next.auth.list.is_empty() {
        return Ok(());
    }
    rotate::rotate_if_due(round);
    let text = round.store.read("mkfs", "keyring")?.unwrap_or_default();
    // mkfs wrote it from a keyring that it had parsed.
    let given: Keyring =
        std::str::from_utf8(&text).ok().and_then(|text| text.parse().ok()).unwrap_or_default();
    for (name, auth) in given.entities {
        keys::set(round, name, auth);
    }
    for id in [
        "admin",
        "bootstrap-mds",
        "bootstrap-mgr",
        "bootstrap-osd",
        "bootstrap-rbd",
        "bootstrap-rbd-mirror",
        "bootstrap-rgw",
    ] {
        let name = EntityName::new(EntityType::Client, id);
        if !keys::current(round).secrets.contains_key(&name) {
            let kind = policy(round).preferred.0;
            let mut auth = keys::generate(round, kind);
            if id == "admin" {
                for service in ["mds", "mgr", "mon", "osd"] {
                    auth.set_caps(service, "allow *");
                }
            } else {
                auth.set_caps("mon", &format!("allow profile {id}"));
            }
            keys::set(round, name, auth);
        }
    }
    let max = GLOBAL_ID_START + round.settings.global_id_block;
    round.next.auth.list.push(AuthChange::MaxGlobalId(max));
    Ok(())
}
