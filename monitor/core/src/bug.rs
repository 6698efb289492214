//! Planted bugs: named switches that break the core on purpose, to prove that the simulator would notice.
//!
//! They exist only in builds with the feature `planted-bugs`, which only the simulator uses; elsewhere `is_on` is the
//! constant `false`. docs/internals/testing.md says how to add one.

macro_rules! bugs {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A switch, with the file that it breaks and, if there was one, a real bug of the same kind.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Bug {
            $($(#[$doc])* $name,)*
        }

        impl Bug {
            pub const ALL: &[Self] = &[$(Self::$name,)*];
        }
    };
}

bugs! {
    /// `paxos/requirement.rs`: one acceptance less than a majority chooses a value.
    CommitWithMinority,
    /// `paxos/requirement.rs`: the majority is of those in quorum, not of the monmap.
    MajorityOfQuorum,
    /// `paxos/requirement.rs`: a replaced member needs no more than a majority of the old map.
    /// Single-server change safety, Raft dissertation 4.1 and the erratum of 2015.
    ReplaceByOldMajority,
    /// `paxos/begin.rs`: the leader counts its own acceptance before its disk has it.
    OwnAcceptEarly,
    /// `paxos/begin.rs`: a peon accepts before its disk has the value. Ack before fsync; etcd 14370 lost an
    /// acknowledged write so.
    AcceptBeforeSync,
    /// `paxos/begin.rs`: a peon accepts under a lower number than it promised.
    AcceptLowerNumber,
    /// `paxos/begin.rs`: a peon that lacks values accepts a later one.
    AcceptWithGap,
    /// `paxos/begin.rs`: an acceptance for another version counts.
    AcceptOfOtherVersion,
    /// `paxos/begin.rs`: an acceptance under an earlier number counts. Its sender may have promised more since.
    AcceptOfOtherNumber,
    /// `paxos/begin.rs`: learners that follow count as if they had accepted.
    LearnerCounts,
    /// `consensus/leaving.rs`: one of more than two commits a change of the monmap by itself.
    SurvivorOfMany,
    /// `paxos/collect.rs`: a promise is not written.
    PromiseNotStored,
    /// `paxos/collect.rs`: a promise leaves before it is on disk.
    PromiseBeforeSync,
    /// `paxos/collect.rs`: a leader uses its number before it is on disk.
    CollectBeforeSync,
    /// `paxos/collect.rs`: one promise less than a majority ends phase 1.
    CollectFromMinority,
    /// `paxos/collect.rs`: a new leader ignores values that peons accepted.
    UncommittedOfPeonDropped,
    /// `paxos/collect.rs`: a new leader ignores the value that it accepted itself.
    UncommittedOfLeaderDropped,
    /// `paxos/collect.rs`: of two accepted values the one under the lower number is taken up.
    LowerUncommittedPreferred,
    /// `paxos/collect.rs`: an accepted value is reported under the promise's number rather than its own. Ceph had
    /// this before `pending_pn` was stored.
    UncommittedNumberForgotten,
    /// `paxos/log.rs`: a number that was proposed under is not stored, and used again after a restart.
    NumberReused,
    /// `paxos/log.rs`: a committed value is not stored where another one was accepted in its place.
    ValueNotStored,
    /// `paxos/log.rs`: `last_committed` moves without the value's changes. Ceph keeps both in one transaction.
    ChangesNotApplied,
    /// `paxos/log.rs`: trimming takes one value more than it says.
    TrimTooFar,
    /// `paxos/commit.rs`: a committed value is reported before the store shows it.
    CommittedBeforeApplied,
    /// `paxos/read_index.rs`: no majority confirms reads. Raft's read-index without its round.
    ReadWithoutRound,
    /// `paxos/read_index.rs`: reads join a round that began before they came in.
    ReadJoinsRound,
    /// `paxos/read_index.rs`: a confirmed read does not wait until the store shows its index.
    ReadNotAwaitingIndex,
    /// `paxos/read_index.rs`: a new leader answers before the values of earlier terms are settled. Raft, 6.4 step 1.
    ReadBeforeSettled,
    /// `paxos/lease.rs`: accepting a value does not end the lease.
    LeaseNotRevoked,
    /// `paxos/heartbeats.rs`: a peon acknowledges heartbeats of a leader that it has not promised to.
    AcknowledgeWithoutPromise,
    /// `paxos.rs`: a committed monmap is not synced, but already shown to the member that it removes.
    MonmapNotSynced,
    /// `consensus/leaving.rs`: a removed member stops as soon as one other member has the map.
    LeavesTooEarly,
    /// `probe.rs`: a removed member stops when others have the map, though they lack values before it.
    LeavesWithValues,
    /// `election.rs`: the election epoch is not stored.
    EpochNotStored,
    /// `election/propose.rs`: a second candidate is acknowledged in the same epoch.
    VoteTwice,
    /// `election/propose.rs`: the acknowledgement leaves before the epoch is on disk.
    VoteBeforeSync,
    /// `election/finish.rs`: one acknowledgement less than a majority wins.
    ElectedByMinority,
    /// `consensus/quorum.rs`: a leader goes on when too few peons are left.
    QuorumShrinksTooFar,
    /// `sync/marks.rs`: a member whose store must be synced takes part in elections.
    UnsyncedVotes,
    /// `sync/marks.rs`: the store is not marked while it is filled.
    HalfSyncedUnmarked,
    /// `sync/requester.rs`: the values that came during a full sync are not applied again at its end.
    SyncWithoutReplay,
    /// `sync/provider.rs`: values that are committed while a requester reads are not sent to it.
    ProviderMovesOn,
    /// `sync.rs`: a provider sends values that it has not synced itself, to a member that deletes its own.
    ProvidesUnsynced,
    /// `paxos/log.rs`: the wipe takes the promises with it.
    SyncForgetsPromises,
    /// `paxos/log.rs`: the provider's promises are taken over as our own.
    SyncCopiesPromises,
    /// `sync.rs`: the store is wiped when a sync is asked for. Members that sync from each other lose everything.
    WipeBeforeConsent,
    /// `sync/marks.rs`: the value at the floor is not restored after a sync.
    FloorValueDropped,
    /// `sync/marks.rs`: an accepted value is not restored after a sync.
    AcceptedLostInSync,
    /// `probe.rs`: a store that was cut short in a sync takes a peer that has less.
    FloorIgnored,
    /// `operations/subscribe.rs`: a subscription for one time does not end.
    OneTimeGoesOn,
    /// `consensus/route.rs`: a member votes after `quorum exit`.
    ExitedVotes,
    /// `operations/propose.rs`: an operation is answered when its value is proposed, not when it is chosen. Ack before
    /// commit, the oldest of them all.
    AnsweredBeforeCommit,
    /// `operations.rs`: operations in flight at the end of a quorum are answered as done. Ceph once lost pending
    /// changes of a service at a change of leaders.
    UncertainTakenForDone,
    /// `operations/propose.rs`: operations in flight at the end of a quorum are prepared again, without looking whether
    /// they were committed.
    UncertainTakenForLost,
    /// `operations/propose.rs`: a leader that lost its quorum sends forwarded operations again, as the peons do, too.
    ForwardedAskedForAgain,
    /// `service/monmap/change.rs`: several changes of the members go into one epoch. Single-server change, Raft
    /// dissertation 4.1.
    MembersChangedTogether,
    /// `operations/reply_cache.rs`: a write that arrives again is carried out again.
    DoneAgain,
    /// `operations/reply_cache.rs`: the result of a write that changed nothing is not kept. A late copy may find
    /// something to change.
    RefusalForgotten,
    /// `operations/forward.rs`: the answer to a forwarded command goes to the client that waits longest.
    RoutedToAnother,
    /// `operations/understand.rs`: the peon leaves the check of caps to the leader, and the leader assumes that the
    /// peon made it.
    CapsUncheckedOnForward,
    /// `operations/propose.rs`: a leader whose disk is full takes writes.
    FullDiskIgnored,
    /// `operations/submit.rs`: reads are answered from the local store without confirmation. Jepsen's first finding in
    /// etcd and Consul.
    ReadUnconfirmed,
    /// `operations/subscribe.rs`: a resumed subscription skips what it missed. etcd 15220 lost events so.
    SubscriptionGap,
    /// `operations/subscribe.rs`: the last version that was sent is sent again.
    SubscriptionRepeats,
    /// `operations/subscribe.rs`: a new subscription is answered without a confirmed read.
    SubscriptionUnconfirmed,
    /// `service/kv/subscribe.rs`: caps for one key also show longer keys that begin with it.
    SubscriptionIgnoresCaps,
    /// `operations/subscribe.rs`: subscribers get content of a store that a sync has filled in part.
    HalfSyncedServed,
    /// `service/state.rs`: services load a half-synced store.
    HalfSyncedLoaded,
    /// `service/kv/commands.rs`: a compare-and-swap ignores changes of the same round.
    SwapIgnoresPending,
    /// `service/kv/commands.rs`: a compare-and-swap and a later write of the same round share a revision.
    RevisionOfTwoValues,
    /// `service/kv.rs`: of several keys in one value the last is left out.
    BatchDropsLast,
    /// `service/kv.rs`: subscribers are not told of removed keys.
    RemovalNotTold,
    /// `service/monmap.rs`: a change of the learners alone is not loaded.
    LearnersNotRefreshed,
    /// `service/monmap/change.rs`: an operation with an id is carried out again.
    SameOperationTwice,
    /// `service/monmap/change.rs`: an operation is carried out though its expected epoch is over.
    StaleEpochAccepted,
    /// `service/monmap/learner.rs`: a learner that is far behind takes a voter's place.
    ReplacedByLaggard,
    /// `service/monmap/learner.rs`: the only voter is replaced in one step.
    OnlyVoterReplaced,
    /// `service/auth/global_id/share.rs`: ids from before the start of the process are given out without a confirmed
    /// read.
    GlobalIdsGivenAgain,
    /// `paxos/lease.rs`: reads go on when the lease has ended. Ceph's `is_readable` compares the time.
    LeaseNeverEnds,
    /// `paxos/lease.rs`, `paxos/lease_wait.rs`: leases end by the stamp on them, for a peon whose wall clock may have been
    /// set back and for a new leader that waits for it.
    LeaseByWallClock,
    /// `paxos/lease_wait.rs`: a new leader does not wait for members that may still read under an old lease.
    OldLeasesIgnored,
    /// `service/osd/daemons/failure.rs`: a report from before an OSD's last boot marks it down again.
    OldReportCounts,
    /// `service/osd/daemons/failure.rs`: one peer that misses an OSD marks it down.
    OneReporterSuffices,
    /// `service/osd/epoch/seal.rs`: the whole map lacks what sealing adds to the step that leads to it.
    MapWithoutCleanup,
    /// `service/osd/pool/create.rs`: a pool of the same round does not count as existing.
    PendingPoolUnseen,
    /// `service/osd/epoch/load.rs`: a monitor that starts does not read which groups are still to be made.
    CreatingGroupsLost,
    /// `service/mgr/failover.rs`: a manager that is replaced may go on writing.
    ManagerNotBlocklisted,
    /// `service/fs/blocklist.rs`: a metadata server that loses its rank before it is active may go on writing.
    RecoveringMdsNotBlocklisted,
    /// `service/fs/ranks.rs`: a rank that got a daemon still waits for one, and gets a second.
    RankStaysFailed,
    /// `service/fs/pending.rs`: a file system changes under its old epoch, so that its daemons do not hear of it.
    MdsNotTold,
    /// `service/fs/pending.rs`: the map of file systems leaves an epoch out.
    FsEpochSkipped,
    /// `operations/daemon_watch.rs`: a daemon that closes its session counts as dead.
    ClosedSessionProvesDeath,
    /// `operations/daemon_watch.rs`: a daemon behind a cut link counts as dead.
    TimeoutProvesDeath,
    /// `operations/daemon_watch.rs`: a refusal counts from an address that never accepted a connection.
    FirewallProvesDeath,
    /// `operations/daemon_watch.rs`: one member's refused connection is enough.
    OneRefusalProvesDeath,
    /// `consensus/disks.rs`: timeouts do not grow with the time that syncs take.
    SlowDisksTimeOut,
    /// `paxos/collect.rs`: a number that was promised to one leader is promised to the next, too.
    PromisedTwice,
    /// `operations/reply_cache.rs`: results are looked for in the newest segment alone.
    OlderResultsIgnored,
    /// `operations/reply_cache.rs`: results that are packed are not looked for.
    PackedResultsIgnored,
    /// `wire/session.rs`: after a reconnect the session accepts messages again that it has received already.
    FramesReplayedTwice,
    /// `sim/world/faults.rs`: breaks no line, but a rule for administrators: a machine that lost its disk comes back
    /// empty under its old name. It then forgets what it accepted, and deleted data folders have cost etcd users writes
    /// so.
    WipedRejoins,
}

impl Bug {
    /// Whether only the whole monitor shows the bug, as it is in the services or concerns only them.
    #[must_use]
    pub fn needs_services(self) -> bool {
        matches!(
            self,
            Self::AnsweredBeforeCommit
                | Self::UncertainTakenForDone
                | Self::UncertainTakenForLost
                | Self::ForwardedAskedForAgain
                | Self::MembersChangedTogether
                | Self::DoneAgain
                | Self::OlderResultsIgnored
                | Self::PackedResultsIgnored
                | Self::RefusalForgotten
                | Self::RoutedToAnother
                | Self::CapsUncheckedOnForward
                | Self::FullDiskIgnored
                | Self::ReadUnconfirmed
                | Self::SubscriptionGap
                | Self::SubscriptionRepeats
                | Self::SubscriptionUnconfirmed
                | Self::OneTimeGoesOn
                | Self::SubscriptionIgnoresCaps
                | Self::HalfSyncedServed
                | Self::HalfSyncedLoaded
                | Self::SwapIgnoresPending
                | Self::RevisionOfTwoValues
                | Self::BatchDropsLast
                | Self::RemovalNotTold
                | Self::LearnersNotRefreshed
                | Self::SameOperationTwice
                | Self::StaleEpochAccepted
                | Self::ReplacedByLaggard
                | Self::OnlyVoterReplaced
                | Self::GlobalIdsGivenAgain
                | Self::LeaseNeverEnds
        )
    }

    /// Whether only OSDs, managers or metadata servers show the bug.
    #[must_use]
    pub fn needs_daemons(self) -> bool {
        matches!(
            self,
            Self::OldReportCounts
                | Self::OneReporterSuffices
                | Self::MapWithoutCleanup
                | Self::PendingPoolUnseen
                | Self::CreatingGroupsLost
                | Self::ManagerNotBlocklisted
                | Self::RecoveringMdsNotBlocklisted
                | Self::RankStaysFailed
                | Self::MdsNotTold
                | Self::FsEpochSkipped
                | Self::ClosedSessionProvesDeath
                | Self::TimeoutProvesDeath
                | Self::FirewallProvesDeath
                | Self::OneRefusalProvesDeath
        )
    }

    /// Whether the bug is in the sessions between monitors, which only the `wire` mode has.
    #[must_use]
    pub fn needs_frames(self) -> bool {
        matches!(self, Self::FramesReplayedTwice)
    }
}

#[cfg(feature = "planted-bugs")]
mod switch {
    use std::cell::Cell;

    use super::Bug;

    // Per thread, because the simulator runs a world in each.
    thread_local! {
        static ON: Cell<Option<Bug>> = const { Cell::new(None) };
    }

    /// Switches one bug on in this thread and all others off.
    pub fn plant(bug: Option<Bug>) {
        ON.set(bug);
    }

    /// Whether a bug is on in this thread.
    #[must_use]
    pub fn is_on(bug: Bug) -> bool {
        ON.get() == Some(bug)
    }
}

#[cfg(not(feature = "planted-bugs"))]
mod switch {
    /// No bug is ever on.
    #[must_use]
    pub const fn is_on(_bug: super::Bug) -> bool {
        false
    }
}

pub use switch::is_on;
#[cfg(feature = "planted-bugs")]
pub use switch::plant;
