about: The backup belongs to another cluster.
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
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
    backup: 20260101T110000.000Z_11119999-2222-3333-4444-555555555555_mon.b.backup
expect:
  row: QuorumUnknown
  conditions:
    Available: Unknown QuorumUnknown
    BackedUp: Unknown NoBackup
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  events:
  - RecoveryAborted
  recovery: 'Failed: 20260101T110000.000Z_11119999-2222-3333-4444-555555555555_mon.b.backup is not the file name of a backup of cluster 11111111-2222-3333-4444-555555555555: see kubectl moncluster backup list'
  requeue: 5s
