about: 'A backup is due and a node is gone: the replacement comes first.'
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
out:
- b
observation:
  nodes:
    n2: null
