about: An old MonRecovery names members that were replaced long ago.
base: three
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
    - x
    - y
  nodes:
    n2: null
    n3: null
expect:
  row: QuorumLost
  conditions:
    Available: False QuorumLost
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: True Lost
    FaultTolerant: False NoSlack
    Healing: False NoQuorum
    Ready: False QuorumLost
  events:
  - QuorumLost
  - RecoveryAborted
  recovery: 'Failed: none of mon.x, mon.y is a member: members are mon.a, mon.b, mon.c'
  requeue: 5s
