about: No key is replaced that could not be published.
base: three
spec:
  auth:
    adminKeyGeneration: 1
observation:
  ceph:
    adminKey: old
expect:
  row: Idle
  conditions:
    Ready: False RotatingKey
  requeue: 5s
