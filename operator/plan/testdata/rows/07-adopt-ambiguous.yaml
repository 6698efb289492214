about: 'Volumes of two clusters: the administrator must choose.'
base: empty
observation:
  claims:
    a:
      uid: claim-a
      phase: Bound
      fsid: f
      address: 10.0.0.1:3300
    b:
      uid: claim-b
      phase: Bound
      fsid: g
      address: 10.0.0.2:3300
expect:
  row: Adopt
  conditions:
    Available: False Bootstrapping
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False HealingSuspended
    Ready: False Bootstrapping
    UpToDate: Unknown NoMembers
  events:
  - HealingSuspended
  requeue: 5s
