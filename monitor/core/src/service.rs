//! The service framework, Ceph's `PaxosService`. Services interpret the values that Paxos commits.
//!
//! A service is a folder here and a line in `services!`. Its state has three parts:
//!
//! ```text
//!   Maps   committed, the same at every member, shared      <- refresh, at every commit, everywhere
//!   Next   what this round changes, on the leader           <- prepare, upkeep; encode puts it into the value
//!   Live   what this process remembers and nobody agrees on <- beacons, log entries that wait, measurements
//! ```
//! A command is a function plus a table entry ([`command::Command`]). Read-only functions get a [`Read`]; functions
//! that may change state get a [`Round`]. `maps` shows only committed state. To see changes made earlier in the
//! same round, a service calls the other service's functions that take the `Round`.

#[macro_use]
mod registry;
#[macro_use]
pub(crate) mod handler;

pub(crate) mod auth;
pub(crate) mod checks;
mod clock;
pub(crate) mod cluster;
pub(crate) mod command;
pub(crate) mod config;
pub(crate) mod fs;
mod gone;
pub(crate) mod health;
pub(crate) mod hosts;
pub(crate) mod kv;
pub(crate) mod log;
pub(crate) mod mgr;
pub(crate) mod mgrstat;
pub(crate) mod monmap;
pub(crate) mod nvmeof;
pub(crate) mod osd;
pub(crate) mod owned_view;
pub(crate) mod request;
pub(crate) mod session;
mod state;
pub(crate) mod topic;
pub(crate) mod unsupported;
pub(crate) mod versions;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::health::HealthCheckMap;
use mon_types::id::Version;
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{Envelope, Message};
use mon_types::monmap::MonMap;
use rand_chacha::ChaCha20Rng;

pub(crate) use self::state::State;

use self::command::Command;
use self::handler::Handler;
use self::session::Sessions;
use self::topic::Topic;
use crate::config::{Identity, Settings};
use crate::cx::Cx;
use crate::effect::{Effects, Halt};
use crate::now::Now;
use crate::quorum::QuorumView;

// Services run upkeep and encode in this order. `health` evaluates the others' changes, and `log` collects entries
// from all of them. `config` stores options as config keys, so it comes before `kv`. `fs` and `mgr` act on
// what `hosts` finds.
services! {
    monmap: monmap::Monmap,
    osd: osd::Osd,
    hosts: hosts::Hosts,
    fs: fs::Fs,
    config: config::ConfigDb,
    kv: kv::Kv,
    auth: auth::Auth,
    mgr: mgr::Mgr,
    mgrstat: mgrstat::Mgrstat,
    nvmeof: nvmeof::Nvmeof,
    cluster: cluster::Cluster,
    health: health::Health,
    log: log::Log,
}

/// A monitor service. Every function has a default implementation.
pub(crate) trait Service {
    /// Ceph's name for the service, under which its versions are stored.
    const NAME: &'static str;
    /// Command tables, one per source file, next to the handler functions.
    const COMMANDS: &'static [&'static [Command]] = &[];
    /// Handlers for messages from clients and daemons.
    const MESSAGES: &'static [Handler] = &[];
    /// Topics that clients can subscribe to.
    const TOPICS: &'static [Topic] = &[];
    /// Committed state.
    type Map: Default + std::fmt::Debug;
    /// The leader's pending changes in a round. A copy is kept while a command is prepared, to roll back if it is
    /// rejected.
    type Next: Default + Clone + std::fmt::Debug;
    /// In-memory state of this process; not replicated.
    type Live: Default + std::fmt::Debug;

    /// Returns the newest loaded version.
    fn version(_map: &Self::Map) -> Version {
        Version(0)
    }

    /// Loads committed or synced state. Returns whether anything changed.
    fn refresh(_map: &mut Arc<Self::Map>, _live: &mut Self::Live, _cx: &mut Cx<'_>) -> Result<bool, Halt> {
        Ok(false)
    }

    /// Called after `refresh` of all services, if any of them changed.
    fn after_refresh(_here: &mut LocalContext<'_>, _changed: &Changed) -> Result<(), Halt> {
        Ok(())
    }

    /// Called when a quorum forms. Members must resend the reports that they sent to the previous leader.
    fn quorum_formed(_here: &mut LocalContext<'_>, _quorum: &QuorumView) {}

    /// Called periodically on every member, with or without a quorum.
    fn tick(_here: &mut LocalContext<'_>) {}

    /// Handles a message from another monitor that needs no reply. Returns false if it is not for this service.
    fn handle_peer_message(_here: &mut LocalContext<'_>, _from: &AddrVec, _message: &Message) -> bool {
        false
    }

    /// Makes the changes that the leader initiates itself, without a request.
    fn upkeep(_round: &mut Round<'_>) -> Result<(), Halt> {
        Ok(())
    }

    /// Encodes this round's changes into the Paxos value.
    fn encode(_round: &mut Round<'_>, _value: &mut Transaction) -> Result<(), Halt> {
        Ok(())
    }

    /// Returns the health checks, including this round's changes.
    fn health_checks(_round: &Round<'_>) -> HealthCheckMap {
        HealthCheckMap::default()
    }
}

/// Read-only state that every service function can access.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) now: Now,
    pub(crate) other_times: clock::OtherTimes,
    pub(crate) store: &'a dyn KvRead,
    pub(crate) identity: &'a Identity,
    pub(crate) settings: &'a Settings,
    pub(crate) quorum: Option<&'a QuorumView>,
    /// Committed state.
    pub(crate) maps: &'a Maps,
}

/// Context for read-only functions, on any member.
pub(crate) struct Read<'a> {
    pub(crate) view: View<'a>,
    pub(crate) live: &'a Live,
    pub(crate) sessions: &'a Sessions,
    /// How long the quorum has existed.
    pub(crate) quorum_age: Duration,
}

/// Context for functions that change state, on the leader. All changes of a round become one Paxos value.
pub(crate) struct Round<'a> {
    pub(crate) view: View<'a>,
    pub(crate) next: &'a mut Next,
    pub(crate) live: &'a mut Live,
    /// Sessions at the leader.
    pub(crate) sessions: &'a Sessions,
    pub(crate) rng: &'a mut ChaCha20Rng,
}

/// Context for a member's local work, on the leader or a peon.
pub(crate) struct LocalContext<'a> {
    pub(crate) view: View<'a>,
    pub(crate) live: &'a mut Live,
    pub(crate) sessions: &'a Sessions,
    /// Time since the quorum was formed or lost.
    pub(crate) quorum_age: Duration,
    pub(crate) out: &'a mut Effects,
    upkeep_due: &'a mut bool,
}

/// Names of the services that changed.
pub(crate) type Changed = Vec<&'static str>;

impl<'a> View<'a> {
    /// Returns the committed monmap.
    pub(crate) fn monmap(&self) -> &'a MonMap {
        &self.maps.monmap.map
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.quorum.is_some_and(|quorum| quorum.is_leader)
    }
}

impl<'a> Deref for Read<'a> {
    type Target = View<'a>;

    fn deref(&self) -> &Self::Target {
        &self.view
    }
}

impl<'a> Deref for Round<'a> {
    type Target = View<'a>;

    fn deref(&self) -> &Self::Target {
        &self.view
    }
}

impl<'a> Deref for LocalContext<'a> {
    type Target = View<'a>;

    fn deref(&self) -> &Self::Target {
        &self.view
    }
}

impl LocalContext<'_> {
    /// Schedules `upkeep` to run soon.
    pub(crate) fn request_upkeep(&mut self) {
        *self.upkeep_due = true;
    }

    /// Sends a message to the leader, if another member leads and this one has a vote.
    pub(crate) fn send_to_leader(&mut self, message: impl Into<Box<Envelope>>) {
        if let Some(quorum) = self.view.quorum.filter(|quorum| !quorum.is_leader && !quorum.learner) {
            self.out.send(&quorum.leader_addrs, message, None);
        }
    }
}

pub(crate) fn find(name: &str) -> Option<&'static Command> {
    static BY_NAME: OnceLock<BTreeMap<&'static str, &'static Command>> = OnceLock::new();
    BY_NAME.get_or_init(|| commands().map(|command| (command.name, command)).collect()).get(name).copied()
}

pub(crate) fn topic(name: &str) -> Option<(&'static str, &'static Topic)> {
    topics().find(|(_, topic)| topic.is_named(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::sync::PREFIXES;

    /// Regression test (nemesis): a full sync omitted learners, key revisions and already applied operations.
    #[test]
    fn full_sync_copies_all_replicated_prefixes() {
        let with_versions = Maps::default()
            .versions()
            .into_keys()
            .filter(|name| ![cluster::Cluster::NAME, hosts::Hosts::NAME].contains(name));
        let all = with_versions.chain([versions::OWN_PREFIX, "mon_config_key", "paxos"]);
        assert_eq!(all.filter(|prefix| !PREFIXES.contains(prefix)).collect::<Vec<_>>(), Vec::<&str>::new());
        assert!(PREFIXES.is_sorted());
    }
}
