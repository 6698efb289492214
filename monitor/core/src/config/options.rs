//! The fields of [`Settings`] that mirror an option. Services read all other options by key.

use std::collections::BTreeMap;

use mon_options::{Key, Value, opt};

use super::Settings;

impl Settings {
    /// Replaces the options that are set. A field whose option is not set keeps its value.
    pub(crate) fn set_options(&mut self, options: BTreeMap<String, String>) {
        let set = Values(&options);
        set.copy(opt::AUTH_ALLOW_INSECURE_GLOBAL_ID_RECLAIM, &mut self.allow_insecure_reclaim);
        set.copy(opt::AUTH_MON_TICKET_TTL, &mut self.ticket_ttl.auth);
        set.copy(opt::AUTH_SERVICE_TICKET_TTL, &mut self.ticket_ttl.service);
        set.copy(opt::MON_CONFIG_KEY_MAX_ENTRY_SIZE, &mut self.kv_value_bytes_max);
        set.copy(opt::MON_LOG_MAX, &mut self.log_entries_max);
        set.copy(opt::MON_DATA_AVAIL_WARN, &mut self.disk_warn_percent);
        set.copy(opt::MON_DATA_AVAIL_CRIT, &mut self.disk_error_percent);
        set.copy(opt::MON_MGR_BEACON_GRACE, &mut self.manager.beacon_grace);
        set.copy(opt::MON_MGR_INACTIVE_GRACE, &mut self.manager.inactive_grace);
        set.copy(opt::MON_MGR_MKFS_GRACE, &mut self.manager.mkfs_grace);
        set.copy(opt::MON_MGR_BLOCKLIST_INTERVAL, &mut self.manager.blocklist_interval);
        set.copy(opt::MON_OP_HISTORY_SIZE, &mut self.history.size);
        set.copy(opt::MON_OP_HISTORY_DURATION, &mut self.history.duration);
        set.copy(opt::MON_OP_HISTORY_SLOW_OP_SIZE, &mut self.history.slow_size);
        set.copy(opt::MON_OP_HISTORY_SLOW_OP_THRESHOLD, &mut self.history.slow_threshold);
        set.copy(opt::MON_TICK_INTERVAL, &mut self.tick_interval);
        self.options = options;
    }
}

struct Values<'a>(&'a BTreeMap<String, String>);

impl Values<'_> {
    fn copy<T: Value, F: TryFrom<T>>(&self, key: Key<T>, field: &mut F) {
        if let Some(value) = key.find(self.0).and_then(|value| F::try_from(value).ok()) {
            *field = value;
        }
    }
}

#[cfg(test)]
mod tests {
    use mon_types::release::Release;

    use super::*;

    #[test]
    fn field_defaults_match_option_defaults() {
        for release in Release::ALL {
            let mut settings = Settings::default();
            settings.set_options(
                mon_options::rows().map(|row| (row.name.to_owned(), row.default(release))).collect(),
            );
            settings.options.clear();
            assert_eq!(settings, Settings::default());
        }
    }
}
