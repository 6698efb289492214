about: Three releases up.
base: three
spec:
  release: squid
observation:
  committed:
    release: pacific
  ceph:
    osds:
      count: 0
expect:
  row: Idle
  conditions:
    Ready: False ReleaseRefused
  events:
  - ReleaseRefused
  requeue: 5s
