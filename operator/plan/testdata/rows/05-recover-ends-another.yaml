about: An operation that waits for the quorum is aborted for the recovery.
base: three
out:
- b
- c
observation:
  status:
    quorum:
      leaderlessSince: 2026-01-01T11:57:00Z
    operation:
      id: op1
      type: Restart
      target: a
      reason: MajorityLost
      step: Sync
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
  row: Operation
  conditions:
    Available: False QuorumLost
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: True Lost
    FaultTolerant: False NoSlack
    Healing: False NoQuorum
    Ready: False QuorumLost
  events:
  - QuorumLost
  - RecoveryStarted
  requeue: now
