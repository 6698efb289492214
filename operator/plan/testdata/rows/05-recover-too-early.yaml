about: The MonRecovery is created before the loss of quorum is certain.
base: three
out:
- b
- c
observation:
  status:
    quorum:
      leaderlessSince: 2026-01-01T11:59:55Z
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
  row: QuorumUnknown
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  recovery: 'Waiting: waiting until it is certain that there is no quorum'
  requeue: 5s
