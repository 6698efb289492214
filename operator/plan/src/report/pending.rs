//! Pending changes of the release, protocols and keys.

use moncluster_api::MonClusterStatus;

use crate::action::SupportKind;
use crate::observation::SupportState;
use crate::view::View;

/// Returns the reason and message for `Ready=False`, if a change is pending.
pub(super) fn pending(view: &View<'_>, status: &MonClusterStatus) -> Option<(&'static str, String)> {
    let (spec, seen) = (view.cluster.spec(), view.observation);
    if let Some(why) = &status.release.refused {
        return Some(("ReleaseRefused", format!("spec.release is rejected: {why}")));
    }
    if let Some(wanted) = spec.release.filter(|wanted| status.release.current != Some(*wanted)) {
        let text =
            format!("the cluster is upgraded to {wanted} once all monitors, external ones too, run with it");
        return Some(("Upgrading", text));
    }
    // This observation compared the pods with the previous target.
    if status.release.target != seen.status.release.target {
        return Some(("Updating", "spec.release has changed".into()));
    }
    let outdated = if seen.ceph.no_commands { "; the monitors' image is too old for that" } else { "" };
    let msgr1 = view.cluster.wants_msgr1(&seen.status);
    if status.endpoints.msgr1 != msgr1 || status.members.iter().any(|member| member.msgr1 != msgr1) {
        let verb = if msgr1 { "enabled" } else { "disabled" };
        return Some(("Updating", format!("msgr1 is being {verb}, one member at a time{outdated}")));
    }
    let config = seen.support.iter().find(|fact| fact.kind == SupportKind::ClientConfig);
    let is_stale = config.is_some_and(|fact| fact.state == SupportState::Differs && !fact.refused);
    if msgr1 && (!seen.status.endpoints.msgr1 || is_stale && !is_ready(&seen.status)) {
        return Some(("Updating", "the ConfigMap for clients is being updated".into()));
    }
    (spec.auth.admin_key_generation.unwrap_or(0) > status.auth.admin_key_generation).then(|| {
        let name = view.cluster.names().client_keyring();
        ("RotatingKey", format!("the key of client.admin in Secret {name} is being replaced{outdated}"))
    })
}

fn is_ready(status: &MonClusterStatus) -> bool {
    status.condition("Ready").is_some_and(|ready| ready.status == moncluster_api::ConditionStatus::True)
}
