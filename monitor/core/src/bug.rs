//! Planted bugs: named switches that break the core on purpose, to prove that the simulator detects each failure.
//!
//! They exist only in builds with the feature `planted-bugs`, which only the simulator uses; elsewhere `is_on` is
//! the constant `false`. docs/internals/testing.md describes how to add one.

macro_rules! bugs {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A planted bug. Each names the file that it breaks and, if there was one, a real bug of the same kind.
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
    /// `paxos/requirement.rs`: a value is chosen with one accept fewer than a majority.
    CommitWithMinority,
    /// `paxos/requirement.rs`: the majority is computed from the quorum, not from the monmap.
    MajorityOfQuorum,
    /// `paxos/requirement.rs`: replacing a member needs only a majority of the old map. See single-server change
    /// safety, Raft dissertation 4.1 and the erratum of 2015.
    ReplaceByOldMajority,
    /// `paxos/begin.rs`: the leader counts its own accept before the value is on its disk.
    OwnAcceptEarly,
    /// `paxos/begin.rs`: a peon accepts before the value is on its disk. This is ack before fsync, by which etcd
    /// 14370 lost an acknowledged write.
    AcceptBeforeSync,
    /// `paxos/begin.rs`: a peon accepts a lower proposal number than it promised.
    AcceptLowerNumber,
    /// `paxos/begin.rs`: a peon that lacks values accepts a later one.
    AcceptWithGap,
    /// `paxos/begin.rs`: an accept for another version is counted.
    AcceptOfOtherVersion,
    /// `paxos/begin.rs`: an accept with an earlier proposal number is counted. Its sender may have promised a
    /// higher one since.
    AcceptOfOtherNumber,
    /// `paxos/begin.rs`: following learners are counted as if they had accepted.
    LearnerCounts,
    /// `consensus/leaving.rs`: a single monitor out of more than two commits a monmap change alone.
    SurvivorOfMany,
    /// `paxos/collect.rs`: a promise is not written.
    PromiseNotStored,
    /// `paxos/collect.rs`: a promise is sent before it is on disk.
    PromiseBeforeSync,
    /// `paxos/collect.rs`: a leader uses its proposal number before it is on disk.
    CollectBeforeSync,
    /// `paxos/collect.rs`: phase 1 completes with one promise fewer than a majority.
    CollectFromMinority,
    /// `paxos/collect.rs`: a new leader ignores values that peons accepted.
    UncommittedOfPeonDropped,
    /// `paxos/collect.rs`: a new leader ignores the value that it accepted itself.
    UncommittedOfLeaderDropped,
    /// `paxos/collect.rs`: of two accepted values, the one with the lower proposal number is adopted.
    LowerUncommittedPreferred,
    /// `paxos/collect.rs`: an accepted value is reported with the promised proposal number rather than its own.
    /// Ceph had this bug before `pending_pn` was stored.
    UncommittedNumberForgotten,
    /// `paxos/log.rs`: a used proposal number is not stored, and is reused after a restart.
    NumberReused,
    /// `paxos/log.rs`: a committed value is not stored if another value was accepted for its version.
    ValueNotStored,
    /// `paxos/log.rs`: `last_committed` advances without the value's changes. Ceph writes both in one transaction.
    ChangesNotApplied,
    /// `paxos/log.rs`: a trim deletes one value more than it records.
    TrimTooFar,
    /// `paxos/commit.rs`: a committed value is reported before it is readable in the store.
    CommittedBeforeApplied,
    /// `paxos/read_index.rs`: reads are not confirmed by a majority. This is Raft's read-index without its round.
    ReadWithoutRound,
    /// `paxos/read_index.rs`: reads join a round that began before they arrived.
    ReadJoinsRound,
    /// `paxos/read_index.rs`: a confirmed read does not wait until its index is applied to the store.
    ReadNotAwaitingIndex,
    /// `paxos/read_index.rs`: a new leader serves reads before the values of earlier terms are recovered. See Raft,
    /// 6.4 step 1.
    ReadBeforeSettled,
    /// `paxos/lease.rs`: accepting a value does not revoke the lease.
    LeaseNotRevoked,
    /// `paxos/heartbeats.rs`: a peon acknowledges heartbeats of a leader that it has not promised to.
    AcknowledgeWithoutPromise,
    /// `paxos.rs`: a committed monmap is sent to the member that it removes before it is synced.
    MonmapNotSynced,
    /// `consensus/leaving.rs`: a removed member exits as soon as one other member has the map.
    LeavesTooEarly,
    /// `probe.rs`: a removed member exits when others have the map, although they lack earlier values.
    LeavesWithValues,
    /// `election.rs`: the election epoch is not stored.
    EpochNotStored,
    /// `election/propose.rs`: a second candidate is acknowledged in the same epoch.
    VoteTwice,
    /// `election/propose.rs`: the acknowledgement is sent before the epoch is on disk.
    VoteBeforeSync,
    /// `election/finish.rs`: a candidate wins with one acknowledgement fewer than a majority.
    ElectedByMinority,
    /// `consensus/quorum.rs`: a leader continues when too few peons are left.
    QuorumShrinksTooFar,
    /// `sync/marks.rs`: a member whose store must be synced takes part in elections.
    UnsyncedVotes,
    /// `sync/marks.rs`: the store is not marked as incomplete during a sync.
    HalfSyncedUnmarked,
    /// `sync/requester.rs`: the values that arrived during a full sync are not replayed at its end.
    SyncWithoutReplay,
    /// `sync/provider.rs`: values that are committed while a requester reads are not sent to it.
    ProviderMovesOn,
    /// `sync.rs`: a provider sends values that it has not synced to disk itself, to a member that deletes its own.
    ProvidesUnsynced,
    /// `paxos/log.rs`: wiping the store also deletes the promises.
    SyncForgetsPromises,
    /// `paxos/log.rs`: the requester adopts the provider's promises as its own.
    SyncCopiesPromises,
    /// `sync.rs`: the store is wiped as soon as a sync is requested. Members that sync from each other lose
    /// everything.
    WipeBeforeConsent,
    /// `sync/marks.rs`: the value at the floor is not restored after a sync.
    FloorValueDropped,
    /// `sync/marks.rs`: an accepted value is not restored after a sync.
    AcceptedLostInSync,
    /// `probe.rs`: a monitor whose sync was interrupted syncs from a peer that has less data.
    FloorIgnored,
    /// `operations/subscribe.rs`: a one-time subscription is not removed.
    OneTimeGoesOn,
    /// `consensus/route.rs`: a member votes after `quorum exit`.
    ExitedVotes,
    /// `operations/propose.rs`: an operation is answered when its value is proposed, not when it is chosen. This is
    /// the classic ack before commit.
    AnsweredBeforeCommit,
    /// `operations.rs`: operations in flight when the quorum is lost are reported as successful. Ceph once lost
    /// pending changes of a service at a leader change.
    UncertainTakenForDone,
    /// `operations/propose.rs`: operations in flight when the quorum is lost are prepared again, without checking
    /// whether they were committed.
    UncertainTakenForLost,
    /// `operations/propose.rs`: a leader that lost its quorum resubmits forwarded operations, which the peons
    /// resend too.
    ForwardedAskedForAgain,
    /// `service/monmap/change.rs`: several membership changes go into one epoch. See single-server change, Raft
    /// dissertation 4.1.
    MembersChangedTogether,
    /// `operations/reply_cache.rs`: a resent write is executed again.
    DoneAgain,
    /// `operations/reply_cache.rs`: the result of a write that changed nothing is not cached. A delayed duplicate
    /// may then change something.
    RefusalForgotten,
    /// `operations/forward.rs`: the reply to a forwarded command goes to the client that has waited longest.
    RoutedToAnother,
    /// `operations/held_replies.rs`: a peon relays the leader's reply before it has applied the commit. Manager
    /// modules lost updates this way.
    ReplyBeforeUpdate,
    /// `operations/parse_and_authorize.rs`: the peon leaves the caps check to the leader, and the leader assumes
    /// that the peon did it.
    CapsUncheckedOnForward,
    /// `operations/submit.rs`: reads are answered from the local store without confirmation. Jepsen's first finding in
    /// etcd and Consul.
    ReadUnconfirmed,
    /// `operations/subscribe.rs`: a resumed subscription skips the versions that it missed. etcd 15220 lost events
    /// this way.
    SubscriptionGap,
    /// `operations/subscribe.rs`: the last version that was sent is sent again.
    SubscriptionRepeats,
    /// `operations/subscribe.rs`: a new subscription is answered without a confirmed read.
    SubscriptionUnconfirmed,
    /// `service/kv/subscribe.rs`: caps for one key allow a subscription, also to longer keys that begin with it.
    SubscriptionIgnoresCaps,
    /// `operations/subscribe.rs`: subscribers are served from a partially synced store.
    HalfSyncedServed,
    /// `service/state.rs`: services load a half-synced store.
    HalfSyncedLoaded,
    /// `service/kv/commands.rs`: a compare-and-swap ignores changes of the same round.
    SwapIgnoresPending,
    /// `service/kv/commands.rs`: a compare-and-swap and a later write of the same round share a revision.
    RevisionOfTwoValues,
    /// `service/kv.rs`: of several keys in one value the last is left out.
    BatchDropsLast,
    /// `service/kv.rs`: subscribers are not notified of removed keys.
    RemovalNotTold,
    /// `service/monmap.rs`: a change of the learners alone is not loaded.
    LearnersNotRefreshed,
    /// `service/monmap/change.rs`: an operation with an ID is executed again.
    SameOperationTwice,
    /// `service/monmap/change.rs`: an operation is executed although its expected epoch is stale.
    StaleEpochAccepted,
    /// `service/monmap/learner.rs`: a learner that is far behind replaces a voter.
    ReplacedByLaggard,
    /// `service/monmap/learner.rs`: the only voter is replaced in one step.
    OnlyVoterReplaced,
    /// `service/auth/global_id/share.rs`: IDs reserved before the process started are allocated without a confirmed
    /// read.
    GlobalIdsGivenAgain,
    /// `paxos/lease.rs`: reads continue after the lease has expired. Ceph's `is_readable` compares the time.
    LeaseNeverEnds,
    /// `paxos/lease.rs`: a lease expires only by its wall-clock timestamp, also on a peon whose clock was set back.
    LeaseByWallClock,
    /// `paxos/lease_wait.rs`: a new leader does not wait for members that may still read under an old lease.
    OldLeasesIgnored,
    /// `service/osd/daemons/failure.rs`: a report from before an OSD's last boot marks it down again.
    OldReportCounts,
    /// `service/osd/daemons/failure.rs`: the failure report of a single peer marks an OSD down.
    OneReporterSuffices,
    /// `service/osd/epoch/finalize.rs`: the full map lacks the changes that finalizing an epoch adds to its
    /// incremental.
    MapWithoutCleanup,
    /// `service/osd/pool/create.rs`: a pool of the same round does not count as existing.
    PendingPoolUnseen,
    /// `service/osd/epoch/load.rs`: a starting monitor does not load the PGs that are still to be created.
    CreatingGroupsLost,
    /// `service/mgr/failover.rs`: a replaced manager is not blocklisted and can keep writing.
    ManagerNotBlocklisted,
    /// `service/nvmeof/failover.rs`: a failed NVMe-oF gateway is not blocklisted and can keep writing.
    GatewayNotBlocklisted,
    /// `service/nvmeof/failover.rs`: a gateway gets its ANA group back while another still serves it.
    FailbackWithoutRelease,
    /// `service/clock.rs`: the services follow a jump of the host's clock.
    ClockJumpTrusted,
    /// `consensus/rivals.rs`: a monitor of a serving quorum adopts the monmap of a shrunk store.
    ServingQuorumYields,
    /// `service/fs/blocklist.rs`: an MDS that loses its rank before it is active is not blocklisted and can keep
    /// writing.
    RecoveringMdsNotBlocklisted,
    /// `service/fs/ranks.rs`: a rank that was assigned an MDS stays failed, and is assigned a second one.
    RankStaysFailed,
    /// `service/fs/pending.rs`: a file system changes without a new epoch, so its daemons are not notified.
    MdsNotTold,
    /// `service/fs/pending.rs`: the FSMap skips an epoch.
    FsEpochSkipped,
    /// `service/hosts/exits.rs`: a daemon behind a network partition counts as dead.
    TimeoutProvesDeath,
    /// `service/hosts/exits.rs`: a refused connection counts although the address never accepted one.
    FirewallProvesDeath,
    /// `service/hosts/exits.rs`: one member's refused connection is enough.
    OneRefusalProvesDeath,
    /// `service/hosts/watch.rs`: a silent host fails although its OSDs may hold a longer read lease.
    HostFailsWithinLease,
    /// `service/hosts/watch.rs`: a host that has just come back from a failure fails early again.
    FlappingHostFails,
    /// `service/hosts/votes.rs`: a host fails although only one member has lost it.
    OneVoteFailsHost,
    /// `service/hosts/guards.rs`: hosts of several failure domains fail early together.
    SeveralHostsFail,
    /// `service/hosts/witness.rs`: a valid read lease counts as expired.
    ValidLeaseIgnored,
    /// `consensus/disks.rs`: timeouts do not grow with disk sync latency.
    SlowDisksTimeOut,
    /// `consensus/hung_disk.rs`: a member whose disk is hung stays in the quorum.
    HungDiskStays,
    /// `consensus/netsplit.rs`: a leader stays although another member reaches more monitors.
    NetsplitKeepsLeader,
    /// `paxos/collect.rs`: a proposal number that was promised to one leader is also promised to the next.
    PromisedTwice,
    /// `operations/reply_cache.rs`: only the newest segment is searched for results.
    OlderResultsIgnored,
    /// `operations/reply_cache.rs`: packed results are not searched.
    PackedResultsIgnored,
    /// `wire/session.rs`: after a reconnect the session delivers messages that it has already received.
    FramesReplayedTwice,
    /// `sim/world/faults.rs`: breaks an operational rule rather than code: a machine that lost its disk rejoins
    /// empty under its old name, having forgotten what it accepted. etcd users have lost writes this way by
    /// deleting data directories.
    WipedRejoins,
}

impl Bug {
    /// Returns whether the bug shows only in a whole monitor, because it is in the services or affects only them.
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
                | Self::ReplyBeforeUpdate
                | Self::CapsUncheckedOnForward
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
                | Self::ServingQuorumYields
        )
    }

    /// Returns whether the bug shows only with OSDs, managers or MDS daemons.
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
                | Self::GatewayNotBlocklisted
                | Self::FailbackWithoutRelease
                | Self::ClockJumpTrusted
                | Self::RecoveringMdsNotBlocklisted
                | Self::RankStaysFailed
                | Self::MdsNotTold
                | Self::FsEpochSkipped
                | Self::TimeoutProvesDeath
                | Self::FirewallProvesDeath
                | Self::OneRefusalProvesDeath
                | Self::HostFailsWithinLease
                | Self::FlappingHostFails
                | Self::OneVoteFailsHost
                | Self::SeveralHostsFail
                | Self::ValidLeaseIgnored
        )
    }

    /// Returns whether the bug is in the sessions between monitors, which only the `wire` mode has.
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

    /// Returns whether a bug is on in this thread.
    #[must_use]
    pub fn is_on(bug: Bug) -> bool {
        ON.get() == Some(bug)
    }
}

#[cfg(not(feature = "planted-bugs"))]
mod switch {
    /// Returns false: this build has no planted bugs.
    #[must_use]
    pub const fn is_on(_bug: super::Bug) -> bool {
        false
    }
}

pub use switch::is_on;
#[cfg(feature = "planted-bugs")]
pub use switch::plant;
