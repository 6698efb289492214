about: A lost member's pod on a healthy node must stop first.
base: three
out:
- b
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
  operation: 'Recover a: MajorityLost, Fence'
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Progressing: True Recover
    Ready: Unknown QuorumUnknown
    UpToDate: False Updating
  recovery: 'Running: waiting for mon.b to stop'
  requeue: 1s
