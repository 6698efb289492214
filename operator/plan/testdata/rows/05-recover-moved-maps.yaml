about: All members have new addresses, which are written to every store.
base: three
out:
- a
- b
- c
observation:
  status:
    quorum:
      leaderlessSince: 2026-01-01T11:57:00Z
    operation:
      id: rec1
      type: Recover
      target: a
      survivors:
      - a
      - b
      - c
      reason: AddressesLost
      step: Provision
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:08:00Z
  recoveries:
  - name: moved
    uid: rec1
    lost: []
    newAddresses: true
  services:
    a:
      ip: 10.1.0.1
    b:
      ip: 10.1.0.2
    c:
      ip: 10.1.0.3
expect:
  row: Operation
  action:
    do: shrinkMonmap
    member: a
    keep:
    - a
    - b
    - c
    moved:
      a: 10.1.0.1:3300
      b: 10.1.0.2:3300
      c: 10.1.0.3:3300
    revision: recover-rec1
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.1.0.1:3300
  operation: 'Recover a: AddressesLost, Commit'
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Progressing: True Recover
    Ready: Unknown QuorumUnknown
  recovery: 'Running: writing the new addresses to the monmap of mon.a'
  requeue: 1s
