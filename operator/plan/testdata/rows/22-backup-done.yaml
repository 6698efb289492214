about: 'The pod has succeeded: the result is recorded, and the pod is deleted.'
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
        startedTime: 2026-01-01T11:59:50Z
  backup:
    pods:
      c-backup-1:
        uid: pod1
        state: Succeeded
        message: ''
expect:
  row: Backup
  action:
    do: deleteBackupPod
    pod: c-backup-1
    target:
      uid: pod1
      resourceVersion: ''
  events:
  - BackupSucceeded
  requeue: 1s
