about: 'Every store is lost, and a MonRecovery names a backup: a new member will be restored.'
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
    backup: 20260101T110000.000Z_11111111-2222-3333-4444-555555555555_mon.b.backup
expect:
  row: Recover
  operation: 'Recover d: StoresLost, Plan'
  conditions:
    Available: Unknown QuorumUnknown
    BackedUp: Unknown NoBackup
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Progressing: True Recover
    Ready: Unknown QuorumUnknown
  events:
  - RecoveryStarted
  recovery: 'Running: planned'
  requeue: now
