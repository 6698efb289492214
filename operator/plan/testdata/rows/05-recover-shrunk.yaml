about: All monmaps are updated.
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
      step: Commit
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:08:00Z
  recoveries:
  - name: lost-rack
    uid: rec1
    lost:
    - b
    - c
  nodes:
    n2: null
    n3: null
  services:
    b:
      fenced: true
    c:
      fenced: true
  statefulSets:
    b: null
    c: null
    a:
      revision: recover-rec1
  pods:
    b: null
    c: null
    a:
      revision: recover-rec1
      container: Waiting
      exitCode: 0
expect:
  row: Operation
  operation: 'Recover a: MajorityLost, Restore'
  conditions:
    Available: False QuorumLost
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: True Lost
    FaultTolerant: False NoSlack
    Healing: False NoQuorum
    Progressing: True Recover
    Ready: False QuorumLost
    UpToDate: False Updating
  events:
  - QuorumLost
  recovery: 'Running: all monmaps are updated'
  requeue: now
