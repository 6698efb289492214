about: A member declared lost answers before any store is changed.
base: three
out:
- a
- c
members:
  b:
    fenced: true
  c:
    fenced: true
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
      reason: MajorityLost
      step: Fence
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:08:00Z
  recoveries:
  - name: lost-rack
    uid: rec1
    lost:
    - b
    - c
  services:
    b:
      fenced: true
    c:
      fenced: true
  statefulSets:
    b: null
    c: null
expect:
  row: Operation
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
    UpToDate: False Updating
  events:
  - RecoveryAborted
  recovery: 'Failed: nothing was changed: mon.b answers, so it is not lost'
  requeue: now
