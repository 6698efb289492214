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
      leaderlessSince: '2026-01-01T11:57:00Z'
  recoveries:
  - name: restore
    uid: rec1
    lost:
    - b
    - c
    backup: 20260101T110000.000Z_11111111-2222-3333-4444-555555555555_mon.b.backup
