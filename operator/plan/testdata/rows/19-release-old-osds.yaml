about: The OSDs were never upgraded.
base: three
spec:
  release: tentacle
observation:
  committed:
    release: reef
  ceph:
    osds:
      count: 3
      required: pacific
expect:
  row: Idle
  conditions:
    Ready: False ReleaseRefused
  events:
  - ReleaseRefused
  requeue: 5s
