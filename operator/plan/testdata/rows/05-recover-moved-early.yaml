about: New addresses are requested before the operator has tried to restore the old ones.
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
expect:
  row: QuorumUnknown
  action:
    do: applyService
    member: a
    ip: 10.0.0.1
    fenced: false
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  events:
  - ObjectApplied
  recovery: 'Waiting: waiting to see whether Kubernetes restores the members'' addresses'
  requeue: 1s
