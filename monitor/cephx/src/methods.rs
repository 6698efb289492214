//! The authentication methods that each type of peer may use.

use mon_types::entity::EntityType;

/// `CEPH_AUTH_NONE`.
pub const METHOD_NONE: u32 = 1;
/// `CEPH_AUTH_CEPHX`.
pub const METHOD_CEPHX: u32 = 2;

/// The methods that an option lists; at least one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuthMethods {
    pub cephx: bool,
    pub none: bool,
}

impl AuthMethods {
    pub const CEPHX: Self = Self { cephx: true, none: false };
    pub const NONE: Self = Self { cephx: false, none: true };
    pub const BOTH: Self = Self { cephx: true, none: true };

    /// Returns the numbers of the methods, in order of preference.
    pub fn numbers(self) -> impl Iterator<Item = u32> {
        [self.cephx.then_some(METHOD_CEPHX), self.none.then_some(METHOD_NONE)].into_iter().flatten()
    }

    pub(crate) fn allows(self, method: u32) -> bool {
        self.numbers().any(|allowed| allowed == method)
    }
}

/// The methods for all types of peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequiredMethods {
    /// For monitors and other daemons (`auth_cluster_required`).
    pub cluster: AuthMethods,
    /// For clients (`auth_service_required`).
    pub service: AuthMethods,
}

impl Default for RequiredMethods {
    fn default() -> Self {
        Self { cluster: AuthMethods::CEPHX, service: AuthMethods::CEPHX }
    }
}

impl RequiredMethods {
    /// Returns the methods with which an entity may log in (`Monitor::handle_auth_request`).
    #[must_use]
    pub fn of(self, kind: EntityType) -> AuthMethods {
        let is_daemon = matches!(kind, EntityType::Mon | EntityType::Osd | EntityType::Mds | EntityType::Mgr);
        if is_daemon { self.cluster } else { self.service }
    }
}
