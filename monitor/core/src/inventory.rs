//! Names of the messages, subscriptions and commands that the monitor handles, for the check against
//! `data/conformance.tsv`.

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
