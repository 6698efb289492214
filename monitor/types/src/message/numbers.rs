//! The type number and header version of each message.

use super::*;

impl RawMessage {
    /// Message types from this number on are moncluster's own, used between monitors.
    pub const FIRST_PRIVATE_KIND: u16 = 0x6d00;

    /// Returns whether only moncluster knows the message's type. ceph-mon closes the connection when it gets one.
    #[must_use]
    pub fn is_private(&self) -> bool {
        self.kind >= Self::FIRST_PRIVATE_KIND
    }
}

macro_rules! numbers {
    ($($body:ty = $kind:literal, $version:literal / $compat:literal;)*) => {
        $(impl Payload for $body {
            const KIND: u16 = $kind;
            const VERSION: u16 = $version;
            const COMPAT: u16 = $compat;
        })*
    };
}

// Type number, header version / compat as Ceph sends them. Types that need more, such as decoding of older
// versions, implement `Payload` in their own module.
numbers! {
    MPing = 2, 1/1;
    MMonMap = 4, 1/1;
    MMonGetMap = 5, 1/1;
    MMonGetOSDMap = 6, 1/1;
    MStatfsReply = 14, 1/1;
    MMonSubscribeAck = 16, 1/1;
    MAuth = 17, 1/1;
    MAuthReply = 18, 1/1;
    MMonGetVersion = 19, 1/1;
    MMonGetVersionReply = 20, 2/2;
    MMDSMap = 21, 2/1;
    MOSDMap = 41, 4/3;
    MFSMap = 45, 1/1;
    MRoute = 47, 3/3;
    MPoolOpReply = 48, 1/1;
    MLog = 52, 1/1;
    MLogAck = 53, 1/1;
    MKVData = 54, 1/1;
    MGetPoolStats = 58, 1/1;
    MGetPoolStatsReply = 59, 2/1;
    MMonGlobalID = 60, 1/1;
    MConfig = 62, 1/1;
    MGetConfig = 63, 1/1;
    MMonScrub = 64, 2/2;
    MMonElection = 65, 9/5;
    MMonPaxos = 66, 4/3;
    MMonJoin = 68, 3/2;
    MMonSync = 69, 2/2;
    MOSDBoot = 71, 7/7;
    MOSDFailure = 72, 4/4;
    MOSDAlive = 73, 1/1;
    MOSDFull = 75, 1/1;
    MMonGetPurgedSnaps = 76, 1/1;
    MMonGetPurgedSnapsReply = 77, 1/1;
    MOSDPGTemp = 78, 2/1;
    MRemoveSnaps = 90, 1/1;
    MFSMapUser = 103, 1/1;
    MOSDPGCreated = 116, 1/1;
    MOSDPGCreate2 = 120, 2/1;
    MOSDPGReadyToMerge = 122, 1/1;
    MOSDMarkMeDead = 123, 1/1;
    MMonPing = 140, 1/1;
    MMonUsedPendingKeys = 141, 1/1;
    MMDSLoadTargets = 0x20a, 1/1;
    MMonHealthChecks = 0x608, 1/1;
    MTimeCheck2 = 0x609, 1/1;
    MMgrOpen = 0x700, 3/1;
    MMgrConfigure = 0x701, 4/1;
    MMgrReport = 0x702, 9/1;
    MMgrMap = 0x704, 1/1;
    MMgrDigest = 0x705, 1/1;
    MServiceMap = 0x707, 1/1;
    MMgrUpdate = 0x70b, 2/1;
    ReadIndex = 0x6d01, 1/1;
    StepDown = 0x6d02, 1/1;
    Follow = 0x6d03, 1/1;
    Heartbeat = 0x6d04, 1/1;
    HeartbeatAck = 0x6d05, 1/1;
    // Released versions use 0x6d06 for replies that a peon has requested in one message.
    SessionFeatures = 0x6d10, 1/1;
    DaemonProbe = 0x6d20, 1/1;
    DiskStatus = 0x6d21, 1/1;
    HostSilence = 0x6d22, 1/1;
    HostReport = 0x6d23, 1/1;
}
