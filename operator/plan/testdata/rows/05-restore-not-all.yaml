about: A backup is restored only if all members are named as lost.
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
    - b
    - c
    backup: 20260101T110000.000Z_11111111-2222-3333-4444-555555555555_mon.b.backup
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
  recovery: 'Failed: a backup is restored only if every store is lost: name all of a, b, c as lost, or recover without a backup'
  requeue: 5s
