about: Volumes were moved to another Kubernetes cluster, and the administrator confirms that the addresses are lost.
base: three
out:
- a
- b
- c
observation:
  status:
    quorum:
      leaderlessSince: 2026-01-01T11:57:00Z
  recoveries:
  - name: moved
    uid: rec1
    lost: []
    newAddresses: true
  services:
    a: null
    b: null
    c: null
  addressesRefused:
  - a
  - b
  - c
expect:
  row: Recover
  operation: 'Recover a: AddressesLost, Plan'
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Progressing: True Recover
    Ready: Unknown QuorumUnknown
  events:
  - RecoveryStarted
  recovery: 'Running: planned'
  requeue: now
