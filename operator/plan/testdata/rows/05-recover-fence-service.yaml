about: The Services of the lost members are fenced.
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
      step: Plan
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
expect:
  row: Fence
  action:
    do: applyService
    member: b
    ip: 10.0.0.2
    fenced: true
  operation: 'Recover a: MajorityLost, Plan'
  conditions:
    Available: False QuorumLost
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: True Lost
    FaultTolerant: False NoSlack
    Healing: False NoQuorum
    Progressing: True Recover
    Ready: False QuorumLost
  events:
  - QuorumLost
  - StaleMemberFenced
  requeue: 1s
