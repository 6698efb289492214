about: 'The administrator confirms that two of three members are lost: the recovery starts with the third.'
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
    - b
    - c
  nodes:
    n2: null
    n3: null
expect:
  row: Recover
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
  - RecoveryStarted
  recovery: 'Running: planned'
  requeue: now
