about: The Secret has another key than the recorded one.
base: three
spec:
  auth:
    adminKeyGeneration: 1
observation:
  support:
  - kind: ClientKeyring
    state: current
  ceph:
    adminKey: new
  status:
    auth:
      replacingAdminKey: old
expect:
  row: RotateKey
  events:
  - AdminKeyRotation
  requeue: now
