about: The MonCluster does not say where its backups are.
base: three
out:
- a
- b
- c
observation:
  status:
    quorum:
      leaderlessSince: 2026-01-01T11:57:00Z
  recoveries:
  - name: restore
    uid: rec1
    lost:
    - a
    - b
    - c
    backup: 20260101T110000.000Z_11111111-2222-3333-4444-555555555555_mon.b.backup
expect:
  row: QuorumUnknown
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  recovery: 'Waiting: set spec.backup of the MonCluster to the PVC or S3 bucket with the backup'
  requeue: 5s
