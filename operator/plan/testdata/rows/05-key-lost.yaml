about: 'The key is lost while volumes exist: no new key is generated.'
base: empty
observation:
  support:
  - kind: MonKeyring
    state: missing
  claims:
    a:
      uid: x
      fsid: f
expect:
  row: Prepare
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
