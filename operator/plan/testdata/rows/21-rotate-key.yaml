about: The old key is recorded, so it is replaced.
base: three
spec:
  auth:
    adminKeyGeneration: 1
observation:
  support:
  - kind: ClientKeyring
    state: current
  ceph:
    adminKey: old
  status:
    auth:
      replacingAdminKey: old
expect:
  row: RotateKey
  action:
    do: rotateAdminKey
    via: a
  conditions:
    Ready: False RotatingKey
  events:
  - AdminKeyRotation
  requeue: 1s
