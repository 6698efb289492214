about: Two releases up, with OSDs that allow it.
base: three
spec:
  release: tentacle
observation:
  committed:
    release: reef
  ceph:
    osds:
      count: 3
      required: reef
expect:
  row: Idle
  conditions:
    Ready: False Upgrading
  requeue: 5s
