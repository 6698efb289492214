//! The health check for corruption that the store has met.

use std::sync::Weak;
use std::time::Duration;

use mon_core::event::LocalCheck;
use mon_rocksdb::RocksStore;
use mon_types::health::Severity;
use mon_types::kv::DAMAGE_ADVICE;

use crate::engine::handle::CoreHandle;

/// RocksDB does not notify of a failed compaction, so the store is polled.
const INTERVAL: Duration = Duration::from_secs(2);

pub(crate) async fn watch(store: Weak<RocksStore>, core: CoreHandle) {
    let mut reported = None;
    while let Some(open) = store.upgrade() {
        // This blocks on a hung disk.
        let Ok(damage) = tokio::task::spawn_blocking(move || open.damage()).await else { return };
        if damage != reported {
            let check = damage.as_ref().map(|why| LocalCheck {
                severity: Severity::Error,
                summary: "mon%plurals% %names% %hasorhave% a corrupt store",
                detail: format!("{why}; {DAMAGE_ADVICE}"),
            });
            check.iter().for_each(|check| tracing::error!("the store is corrupt at {}", check.detail));
            core.set_local_check("MON_STORE_CORRUPT", check);
            reported = damage;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
