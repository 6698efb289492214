about: No backup is taken while the operator is paused.
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
  paused: true
