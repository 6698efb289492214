about: No backup is taken while the operator is paused.
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
  paused: true
expect:
  row: Paused
  conditions:
    BackedUp: False Blocked
    Healing: False Paused
  requeue: 5s
