about: 'The PVC does not exist, so the pod never starts: the backup fails, and the cluster stays Ready.'
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
observation:
  status:
    backup:
      settings:
        persistentVolumeClaim:
          claimName: backups
      running:
        podName: c-backup-1
        startedTime: 2026-01-01T11:54:00Z
  backup:
    pods:
      c-backup-1:
        uid: pod1
        state: Pending
        message: persistentvolumeclaim "backups" not found
expect:
  row: Backup
  action:
    do: deleteBackupPod
    pod: c-backup-1
    target:
      uid: pod1
      resourceVersion: ''
  conditions:
    BackedUp: False BackupFailed
  events:
  - BackupFailed
  requeue: 1s
