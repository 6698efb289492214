//! `Row::RotateKey`: `auth.adminKeyGeneration` was raised.
//!
//! The old key's fingerprint goes to the status first, so that a restarted operator can tell whether the key was replaced.
//! The rotation is done when the Secret has the new key.

use crate::action::{Action, SupportKind};
use crate::decision::{Reason, Requeue, Row};
use crate::observation::SupportState;
use crate::planner::{Choice, Planner};

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    let seen = p.view.observation;
    let wanted = p.view.cluster.spec().auth.admin_key_generation.unwrap_or(0);
    if wanted <= p.status.auth.admin_key_generation {
        return None;
    }
    let (via, _) = p.view.quorum_source?;
    let key = seen.ceph.admin_key.as_ref()?;
    let secret = seen.support.iter().find(|fact| fact.kind == SupportKind::ClientKeyring);
    // A key that cannot be published would lock out the clients.
    if secret.is_none_or(|fact| fact.state != SupportState::Current) {
        return None;
    }
    match &p.status.auth.replacing_admin_key {
        Some(old) if old == key => {
            return Some(p.act(Row::RotateKey, Action::RotateAdminKey { via: via.clone() }));
        }
        Some(_) => {
            p.status.auth.replacing_admin_key = None;
            p.status.auth.admin_key_generation = wanted;
            let name = p.view.cluster.names().client_keyring();
            let text = format!("Secret {name} has generation {wanted} of the key of client.admin");
            p.emit_event(Reason::AdminKeyRotation, None, text);
        }
        None => p.status.auth.replacing_admin_key = Some(key.clone()),
    }
    Some(Choice { row: Row::RotateKey, action: None, requeue: Requeue::Now })
}
