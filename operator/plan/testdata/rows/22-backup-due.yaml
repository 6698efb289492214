about: New backup settings are tried at once, with a peon as the source.
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
expect:
  row: Backup
  action:
    do: createBackupPod
    pod: sample-backup-op
    task:
      take:
        member: c
  conditions:
    BackedUp: Unknown NoBackup
  requeue: 1s
