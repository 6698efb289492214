//! Which entities may log in without a key.

use mon_types::encode::{Decode, Reader};
use mon_types::entity::EntityType;

use crate::server::Context;

impl Context<'_> {
    /// Whether the entity of a login request may use the method `none`. Daemons offer the methods of
    /// `auth_cluster_required` (`Monitor::handle_auth_request`). Where clients need no key, no entity does: a client
    /// has all rights then.
    pub(crate) fn allows_keyless_login(&self, request: &[u8]) -> bool {
        let is_daemon = matches!(
            <(u8, EntityType)>::decode(&mut Reader::new(request)),
            Ok((_, EntityType::Mon | EntityType::Osd | EntityType::Mds | EntityType::Mgr))
        );
        self.view.allow_none || (self.allow_keyless_daemons && is_daemon)
    }
}
