about: The remaining members are enough for a quorum.
base: five
out:
- a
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
expect:
  row: QuorumUnknown
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  events:
  - RecoveryAborted
  recovery: 'Failed: mon.a, mon.d, mon.e are enough for a quorum: bring them back, or name the lost ones, too, in another MonRecovery'
  requeue: 5s
