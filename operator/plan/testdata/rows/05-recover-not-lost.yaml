about: A member that is named as lost answers.
base: three
out:
- a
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
expect:
  row: QuorumUnknown
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  recovery: 'Waiting: mon.b answers, so it is not lost: stop it permanently, or leave it out'
  requeue: 5s
