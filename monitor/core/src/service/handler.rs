//! Dispatch of client and daemon messages: each type has an entry with its handler in `Service::MESSAGES`.
//!
//! A type without an entry is dropped with a warning and counted. The handler checks the caps.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use mon_types::message::Message;

use super::request::{Prepared, Requester};
use super::{Read, Round, handlers};
use crate::effect::Halt;

#[derive(Debug)]
pub(crate) struct Handler {
    /// The variant of [`Message`].
    pub(crate) name: &'static str,
    pub(crate) run: Handle,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Handle {
    /// On any member, from committed state, after a confirmed read. Returns the reply, if there is one.
    Query(fn(&Read<'_>, &Requester, &Message) -> Result<Option<Message>, Halt>),
    /// On the leader.
    Update(fn(&mut Round<'_>, &Requester, &Message) -> Result<Prepared, Halt>),
}

/// Defines an entry: `handler!(Update, OsdBoot, |round, requester, boot| ...)`. The closure gets the variant's
/// payload.
macro_rules! handler {
    ($how:ident, $variant:ident, |$state:pat_param, $requester:pat_param, $body:pat_param| $run:expr) => {
        $crate::service::handler::Handler {
            name: stringify!($variant),
            run: $crate::service::handler::Handle::$how(|$state, $requester, message| match message {
                ::mon_types::message::Message::$variant($body) => $run,
                other => Err($crate::service::handler::misrouted(other)),
            }),
        }
    };
}

pub(crate) fn misrouted(message: &Message) -> Halt {
    Halt::Invariant(format!("{} reached the handler of another message", message.name()))
}

/// Returns the handler of a message, or `None` if no service handles it.
pub(crate) fn find_handler(message: &Message) -> Option<Handle> {
    static BY_NAME: OnceLock<BTreeMap<&'static str, Handle>> = OnceLock::new();
    BY_NAME.get_or_init(|| handlers().map(|row| (row.name, row.run)).collect()).get(message.name()).copied()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_message_has_two_handlers() {
        let mut names = BTreeSet::new();
        handlers().for_each(|row| assert!(names.insert(row.name), "{}", row.name));
    }
}
