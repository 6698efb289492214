//! What the monitor handles, by name, for the check against `data/conformance.tsv`.

use crate::command::socket::{self, About};
use crate::operations::DIGEST_SUBSCRIPTION;
use crate::service;

/// The variants of [`mon_types::message::Message`] that a service has a row for.
pub fn service_messages() -> impl Iterator<Item = &'static str> {
    service::handlers().map(|handler| handler.name)
}

pub fn subscriptions() -> impl Iterator<Item = &'static str> {
    service::topics().map(|(_, topic)| topic.name).chain([DIGEST_SUBSCRIPTION])
}

/// Commands of the admin socket, without those that only say that they are not supported.
pub fn admin_commands() -> impl Iterator<Item = &'static str> {
    socket::all().iter().filter(|command| command.about != About::Unsupported).map(|command| command.words)
}
