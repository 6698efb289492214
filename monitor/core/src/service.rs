//! The framework of the services, Ceph's `PaxosService`. Services say what the agreed values mean.
//!
//! A service is a folder here and a line in `services!`. Its state has three parts, by who agrees on them:
//!
//! ```text
//!   Maps   committed, the same at every member, shared      <- refresh, at every commit, everywhere
//!   Next   what this round changes, on the leader           <- prepare, upkeep; encode puts it into the value
//!   Live   what this process remembers and nobody agrees on <- beacons, log entries that wait, measurements
//! ```
//! A command is a function with a row beside it ([`command::Command`]). Functions that only read get a [`Read`], those
//! that may change something a [`Round`]. To see what earlier operations of the same round have changed, a service asks
//! another one through functions over the `Round`: `maps` shows only what is committed.

#[macro_use]
mod registry;
#[macro_use]
pub(crate) mod handler;

pub(crate) mod auth;
pub(crate) mod cluster;
pub(crate) mod command;
pub(crate) mod config;
pub(crate) mod fs;
mod gone;
pub(crate) mod health;
pub(crate) mod kv;
pub(crate) mod log;
pub(crate) mod mgr;
pub(crate) mod mgrstat;
pub(crate) mod missing;
pub(crate) mod monmap;
pub(crate) mod osd;
pub(crate) mod request;
pub(crate) mod session;
mod state;
pub(crate) mod topic;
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

// In the order in which they run their upkeep and write into a value. `health` judges what the others have changed, and
// `log` takes entries of all of them. `config` stores options as config keys, so it comes before `kv`.
services! {
    monmap: monmap::Monmap,
    osd: osd::Osd,
    fs: fs::Fs,
    config: config::ConfigDb,
    kv: kv::Kv,
    auth: auth::Auth,
    mgr: mgr::Mgr,
    mgrstat: mgrstat::Mgrstat,
    cluster: cluster::Cluster,
    health: health::Health,
    log: log::Log,
}

/// What a service implements. Functions that it does not need have a default.
pub(crate) trait Service {
    /// Ceph's name for the service, under which its versions are stored.
    const NAME: &'static str;
    /// Commands: one list for each file, beside the functions.
    const COMMANDS: &'static [&'static [Command]] = &[];
    /// Messages of clients and daemons.
    const MESSAGES: &'static [Handler] = &[];
    /// What clients may subscribe to.
    const TOPICS: &'static [Topic] = &[];
    /// Committed state.
    type Map: Default + std::fmt::Debug;
    /// What the leader changes in a round. While a command is prepared, a copy is kept in case it is refused.
    type Next: Default + Clone + std::fmt::Debug;
    /// What only this process remembers.
    type Live: Default + std::fmt::Debug;

    /// The newest version that was loaded.
    fn version(_map: &Self::Map) -> Version {
        Version(0)
    }

    /// Loads what was committed or synced. Returns whether anything is new.
    fn refresh(_map: &mut Arc<Self::Map>, _live: &mut Self::Live, _cx: &mut Cx<'_>) -> Result<bool, Halt> {
        Ok(false)
    }

    /// Called after `refresh` of all services, if any of them has something new.
    fn refreshed(_here: &mut Here<'_>, _changed: &Changed) -> Result<(), Halt> {
        Ok(())
    }

    /// A quorum was formed. What members reported to the last leader must be reported again.
    fn quorum_formed(_here: &mut Here<'_>, _quorum: &QuorumView) {}

    /// Called regularly at every member, with a quorum or without.
    fn tick(_here: &mut Here<'_>) {}

    /// Handles a message of another monitor that needs no answer. Returns false if it is not for this service.
    fn hear(_here: &mut Here<'_>, _from: &AddrVec, _message: &Message) -> bool {
        false
    }

    /// Changes that the leader makes without being asked.
    fn upkeep(_round: &mut Round<'_>) -> Result<(), Halt> {
        Ok(())
    }

    /// Writes the changes of this round into the value.
    fn encode(_round: &mut Round<'_>, _value: &mut Transaction) -> Result<(), Halt> {
        Ok(())
    }

    /// Health checks, as of this round.
    fn checks(_round: &Round<'_>) -> HealthCheckMap {
        HealthCheckMap::default()
    }
}

/// What all functions of services may read.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) now: Now,
    pub(crate) store: &'a dyn KvRead,
    pub(crate) identity: &'a Identity,
    pub(crate) settings: &'a Settings,
    pub(crate) quorum: Option<&'a QuorumView>,
    /// Committed state.
    pub(crate) maps: &'a Maps,
}

/// For functions that only read, at any member.
pub(crate) struct Read<'a> {
    pub(crate) view: View<'a>,
    pub(crate) live: &'a Live,
    pub(crate) sessions: &'a Sessions,
    /// How long the quorum has existed.
    pub(crate) quorum_age: Duration,
}

/// For functions that change something, on the leader. All changes of a round become one value.
pub(crate) struct Round<'a> {
    pub(crate) view: View<'a>,
    pub(crate) next: &'a mut Next,
    pub(crate) live: &'a mut Live,
    /// Sessions at the leader.
    pub(crate) sessions: &'a Sessions,
    pub(crate) rng: &'a mut ChaCha20Rng,
}

/// For what a member does by itself, whether it leads or not.
pub(crate) struct Here<'a> {
    pub(crate) view: View<'a>,
    pub(crate) live: &'a mut Live,
    pub(crate) sessions: &'a Sessions,
    /// How long there has been a quorum, or none.
    pub(crate) quorum_age: Duration,
    pub(crate) out: &'a mut Effects,
    upkeep_due: &'a mut bool,
}

/// Names of the services that have something new.
pub(crate) type Changed = Vec<&'static str>;

impl<'a> View<'a> {
    /// The committed monmap.
    pub(crate) fn monmap(&self) -> &'a MonMap {
        &self.maps.monmap.map
    }

    pub(crate) fn we_lead(&self) -> bool {
        self.quorum.is_some_and(|quorum| quorum.we_lead)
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

impl<'a> Deref for Here<'a> {
    type Target = View<'a>;

    fn deref(&self) -> &Self::Target {
        &self.view
    }
}

impl Here<'_> {
    /// Asks for `upkeep` soon.
    pub(crate) fn want_upkeep(&mut self) {
        *self.upkeep_due = true;
    }

    /// Sends a message to the leader, if another member leads and this one has a vote.
    pub(crate) fn tell_leader(&mut self, message: impl Into<Box<Envelope>>) {
        if let Some(quorum) = self.view.quorum.filter(|quorum| !quorum.we_lead && !quorum.learner) {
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

    /// Found by the nemesis: after a full sync a monitor knew nothing of learners, of the revisions of keys, and of
    /// operations that had been applied already.
    #[test]
    fn everything_that_is_agreed_on_is_copied() {
        let with_versions =
            Maps::default().versions().into_keys().filter(|name| *name != cluster::Cluster::NAME);
        let all = with_versions.chain([versions::OWN_PREFIX, "mon_config_key", "paxos"]);
        assert_eq!(all.filter(|prefix| !PREFIXES.contains(prefix)).collect::<Vec<_>>(), Vec::<&str>::new());
        assert!(PREFIXES.is_sorted());
    }
}
