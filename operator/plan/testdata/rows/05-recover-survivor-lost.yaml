about: The volume of the last member is lost, too.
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
  claims:
    a: null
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
  recovery: 'Waiting: mon.a cannot continue, as its volume is lost: fix that, or name it as lost, too, in another MonRecovery'
  requeue: 5s
