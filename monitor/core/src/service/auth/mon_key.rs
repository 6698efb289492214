//! The key of `mon.`, with which monitors authenticate each other.
//!
//! It starts out in each monitor's keyring file. `auth rotate mon.` stores a new one in the auth database, and the files stay
//! as they are. Observed on Ceph 20.2.4: a monitor then accepts only the stored key. While it is out of quorum it also offers the
//! key of its file, so that a monitor that missed a rotation rejoins once its file has the new key. Releases without
//! `cephx_auth_aes256k` use only the file between monitors.

use mon_options::opt;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::features::MonFeatures;
use mon_types::kv::KvRead;

use super::{Auth, Committed};
use crate::service::versions::Versions;
use crate::service::{Service, View};

/// Whether every monitor of this cluster prefers the auth database to its keyring file.
pub(super) fn can_rotate(view: &View<'_>) -> bool {
    view.monmap().persistent_features.contains(MonFeatures::CEPHX_AUTH_AES256K)
}

/// Returns the key that is accepted from other monitors, and offered to them first.
pub(super) fn current<'a>(view: &'a View<'_>) -> &'a EntityAuth {
    stored(view)
        .filter(|_| can_rotate(view) && !view.option(opt::MON_USE_KEYRING))
        .unwrap_or(&view.settings.mon_key)
}

/// Returns the key to offer to a monitor that rejects [`current`]. A quorum member has none: it knows the right
/// key, and must not trust a peer that has only a revoked one.
pub(super) fn fallback<'a>(view: &'a View<'_>) -> Option<&'a CryptoKey> {
    if view.quorum.is_some() {
        return None;
    }
    let keys = [stored(view)?, &view.settings.mon_key].map(|auth| &auth.key);
    keys.into_iter().find(|key| !key.is_empty() && **key != current(view).key)
}

fn stored<'a>(view: &'a View<'_>) -> Option<&'a EntityAuth> {
    view.maps.auth.keys.secrets.get(&EntityName::mon())
}

/// Returns the key in the auth database of a store, for a monitor whose keyring file is lost.
#[must_use]
pub fn stored_mon_key(store: &dyn KvRead) -> Option<CryptoKey> {
    let mut auth = Committed::default();
    auth.load(store, Versions::read(store, Auth::NAME).ok()?).ok()?;
    auth.keys.secrets.get(&EntityName::mon()).map(|auth| auth.key.clone()).filter(|key| !key.is_empty())
}
