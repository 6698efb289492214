//! Names of the messages, subscriptions and commands that the monitor handles, and the releases of its health checks,
//! for the check against `data/conformance.tsv`.

use mon_types::release::Release;

use crate::command::socket::{self, HandledBy};
use crate::operations::DIGEST_SUBSCRIPTION;
use crate::service;

/// Returns the variants of [`mon_types::message::Message`] for which a service has a handler.
pub fn service_messages() -> impl Iterator<Item = &'static str> {
    service::handlers().map(|handler| handler.name)
}

pub fn subscriptions() -> impl Iterator<Item = &'static str> {
    service::topics().map(|(_, topic)| topic.name).chain([DIGEST_SUBSCRIPTION])
}

/// Returns the admin socket commands, except those that only report that they are unsupported.
pub fn admin_commands() -> impl Iterator<Item = &'static str> {
    socket::all()
        .iter()
        .filter(|command| command.handled_by != HandledBy::Unsupported)
        .map(|command| command.words)
}

/// Whether a release can raise a health check. Monitor features and options are not considered.
#[must_use]
pub fn has_health_check(release: Release, code: &str) -> bool {
    service::checks::has_check(release, code)
        && service::fs::metrics::first_release(code).is_none_or(|first| first <= release)
}
