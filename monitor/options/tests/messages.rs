//! The encoding of `MGetConfig` and `MConfig`, compared with that of Ceph's daemons.

use std::collections::BTreeMap;

use mon_options::{Database, Entity, Schema};
use mon_types::encode::{Decode, Encode};
use mon_types::message::{MConfig, MGetConfig};
use mon_types::release::Release;

#[test]
fn osd_config_message_matches_ceph_mon() {
    let request = include_bytes!("../testdata/get_config_request.bin");
    let asked = MGetConfig::from_bytes(request).unwrap();
    assert_eq!((asked.to_bytes().as_ref(), asked.host.as_str()), (request.as_slice(), "osd.0"));

    let stored = [
        ("global/debug_osd", "3/3"),
        ("global/osd_pool_default_size", "2"),
        ("osd.0/debug_osd", "11/11"),
        ("osd/class:hdd/osd_memory_target", "1073741824"),
        ("osd/class:ssd/osd_max_backfills", "5"),
        ("osd/class:ssd/osd_memory_target", "4294967296"),
        ("osd/host:h1/osd_recovery_sleep", "0.250000"),
        ("osd/osd_max_backfills", "1"),
        ("osd/osd_recovery_sleep", "0.500000"),
    ];
    let stored = stored.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let database = Database::load(stored, &Schema::new(Release::Pacific));
    let entity = Entity {
        name: &asked.name.to_string(),
        location: &BTreeMap::from([("host".to_owned(), "h1".to_owned())]),
        device_class: &asked.device_class,
        crush_types: &BTreeMap::from([(0, "osd".to_owned()), (1, "host".to_owned())]),
    };
    let sent = MConfig { config: database.values(&entity) };
    assert_eq!(sent.to_bytes().as_ref(), include_bytes!("../testdata/mconfig_osd.0.bin"));
}
