//! Settings from the database that this monitor applies while it runs.

use std::time::Duration;

use mon_options::{Key, Value};
use mon_types::entity::{EntityName, EntityType};

use super::CrushIndex;
use super::subscribe::with_entity;
use crate::config::{Identity, Settings};
use crate::service::{Maps, View};

/// The settings that apply. Values from the start of the process win over the database, and the database over the
/// defaults.
pub(crate) fn settings(
    started_with: &Settings,
    identity: &Identity,
    maps: &Maps,
    crush: &CrushIndex,
) -> Settings {
    let name = EntityName::new(EntityType::Mon, &identity.name);
    let place = crush.place(&name, identity.metadata.get("hostname").map_or("", String::as_str));
    let said =
        with_entity(maps, &name, &place, |entity| maps.config.database(identity.release).values(entity));
    let is_true = |name: &str| said.get(name).and_then(|text| text.parse::<bool>().ok());
    // `config set --force` stores any text. Ceph's numbers are signed.
    let number =
        |name: &str| said.get(name)?.parse::<i64>().ok().and_then(|number| u64::try_from(number).ok());
    let size = |name: &str| number(name).and_then(|number| usize::try_from(number).ok());
    let seconds = |name: &str| number(name).map(Duration::from_secs);

    let (mut now, default) = (started_with.clone(), Settings::default());
    take(&mut now.allow_insecure_key, &default.allow_insecure_key, is_true("mon_auth_allow_insecure_key"));
    take(
        &mut now.allow_insecure_reclaim,
        &default.allow_insecure_reclaim,
        is_true("auth_allow_insecure_global_id_reclaim"),
    );
    take(&mut now.kv_value_bytes_max, &default.kv_value_bytes_max, size("mon_config_key_max_entry_size"));
    take(&mut now.log_entries_max, &default.log_entries_max, number("mon_log_max"));
    take(&mut now.disk_warn_percent, &default.disk_warn_percent, number("mon_data_avail_warn"));
    let blocklisted = said.get("mon_mgr_blocklist_interval").and_then(|text| text.parse().ok());
    let blocklisted = blocklisted.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let (manager, usual) = (&mut now.manager, default.manager);
    take(&mut manager.beacon_grace, &usual.beacon_grace, seconds("mon_mgr_beacon_grace"));
    take(&mut manager.inactive_grace, &usual.inactive_grace, seconds("mon_mgr_inactive_grace"));
    take(&mut manager.mkfs_grace, &usual.mkfs_grace, seconds("mon_mgr_mkfs_grace"));
    take(&mut manager.blocklist_interval, &usual.blocklist_interval, blocklisted);
    let (history, default) = (&mut now.history, default.history);
    take(&mut history.size, &default.size, size("mon_op_history_size"));
    take(&mut history.duration, &default.duration, seconds("mon_op_history_duration"));
    take(&mut history.slow_size, &default.slow_size, size("mon_op_history_slow_op_size"));
    take(&mut history.slow_threshold, &default.slow_threshold, seconds("mon_op_history_slow_op_threshold"));
    let mut options = said;
    options.append(&mut now.options);
    now.options = options;
    now
}

impl View<'_> {
    /// The value of an option at this monitor.
    pub(crate) fn option<T: Value>(&self, key: Key<T>) -> T {
        key.find(&self.settings.options).unwrap_or_else(|| key.default(self.identity.release))
    }
}

/// Takes the database's value, unless the monitor was started with another one than the default.
fn take<T: PartialEq>(now: &mut T, default: &T, said: Option<T>) {
    if let Some(said) = said.filter(|_| now == default) {
        *now = said;
    }
}
