about: A member answers, so its store is newer than the backup.
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
out:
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
    BackedUp: Unknown NoBackup
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  recovery: 'Waiting: mon.a answers, and its store is newer than a backup: recover without a backup, or stop it permanently'
  requeue: 5s
