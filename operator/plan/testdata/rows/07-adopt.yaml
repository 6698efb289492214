about: Volumes of a lost MonCluster are its members; retired ones are not.
base: empty
observation:
  claims:
    a:
      uid: claim-a
      phase: Bound
      fsid: f
      address: 10.0.0.1:3300
    c:
      uid: claim-c
      phase: Bound
      fsid: f
      address: 10.0.0.3:3300
    d:
      uid: claim-d
      phase: Bound
      fsid: f
      address: 10.0.0.4:3300
    b:
      uid: claim-b
      phase: Bound
      fsid: f
      address: 10.0.0.2:3300
      retiredUntil: 2026-01-02T00:00:00Z
expect:
  row: Adopt
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Ready: Unknown QuorumUnknown
    UpToDate: Unknown NoMembers
  events:
  - Adopted
  requeue: now
