about: The survivor's StatefulSet is switched to shrink-monmap.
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
expect:
  row: Operation
  action:
    do: shrinkMonmap
    member: a
    keep:
    - a
    revision: recover-rec1
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.0.0.1:3300
  operation: 'Recover a: MajorityLost, Commit'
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
  recovery: 'Running: removing the lost members from the monmap of mon.a'
  requeue: 1s
