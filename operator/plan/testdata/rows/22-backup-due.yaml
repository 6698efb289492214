about: New backup settings are tried at once, with a peon as the source.
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
