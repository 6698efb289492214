about: 'A new cluster with a backup to start from: its first member is restored.'
base: empty
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
    restoreFrom: 20260101T110000.000Z_11111111-2222-3333-4444-555555555555_mon.b.backup
expect:
  row: Recover
  operation: 'Recover a: FromBackup, Plan'
  conditions:
    Available: Unknown QuorumUnknown
    BackedUp: Unknown NoBackup
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Progressing: True Recover
    Ready: Unknown QuorumUnknown
    UpToDate: Unknown NoMembers
  events:
  - RecoveryStarted
  requeue: now
