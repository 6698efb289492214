//! Subscription topics: one entry for each name or family of names.

use mon_types::id::Version;
use mon_types::message::Message;
use mon_types::release::Release;

use super::request::Requester;
use super::session::Session;
use super::versions::Versions;
use super::{Maps, View};
use crate::effect::Halt;

#[derive(Debug)]
pub(crate) struct Topic {
    /// The topic name. For a family, the common prefix, which ends with a colon, dash or dot.
    pub(crate) name: &'static str,
    /// Whether a client may subscribe to this name.
    pub(crate) allows: fn(&Requester, &str, Release) -> bool,
    /// Returns the available versions; `None` if nothing can be sent yet.
    pub(crate) versions: fn(&Maps) -> Option<Versions>,
    /// Whether the topic is sent even without a quorum, because it helps clients find one.
    pub(crate) is_always_sent: bool,
    /// Whether an update is sent only if it differs from the previous one.
    pub(crate) only_if_changed: bool,
    /// Builds the messages for a subscriber that needs everything from this version on. Log entries and config keys
    /// may end early, at the version of the last message. Such a message is not sent if it has no content.
    pub(crate) update: Update,
}

pub(crate) type Update = fn(&View<'_>, &Session, &str, Version) -> Result<Vec<Message>, Halt>;

impl Topic {
    /// Whether a subscription's name belongs to this topic.
    pub(crate) fn is_named(&self, name: &str) -> bool {
        match self.name.ends_with([':', '-', '.']) {
            true => name.starts_with(self.name),
            false => name == self.name,
        }
    }

    /// Whether a session can subscribe to only one name of the family at a time. The latest replaces the earlier one,
    /// as in Ceph.
    pub(crate) fn is_exclusive(&self) -> bool {
        EXCLUSIVE.contains(&self.name)
    }

    /// Whether an update without messages leaves the subscription where it is. An MDS map may become due without a
    /// new epoch of its own, for example when its file system becomes the default.
    pub(crate) fn waits_for_a_message(&self) -> bool {
        self.name.starts_with("mdsmap")
    }
}

/// A session has one log subscription: each level includes all more severe ones.
const EXCLUSIVE: &[&str] = &["log-"];
