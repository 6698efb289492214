about: The recovery waits while the MonCluster is paused.
base: three
spec:
  paused: true
out:
- b
- c
observation:
  status:
    quorum:
      leaderlessSince: 2026-01-01T11:57:00Z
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
  row: Paused
  conditions:
    Available: False QuorumLost
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: True Lost
    FaultTolerant: False NoSlack
    Healing: False Paused
    Ready: False QuorumLost
  events:
  - QuorumLost
  - PlannedAction
  recovery: 'Waiting: nothing is done while the MonCluster is paused or its healing.mode is not Automatic'
  requeue: 5s
