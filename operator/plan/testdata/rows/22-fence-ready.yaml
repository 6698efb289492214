about: A node with the taint is ready, so it has clients that run.
base: three
spec:
  hostFailure:
    fenceOutOfService: true
observation:
  nodes:
    worker:
      ready: true
      outOfService: true
      addresses:
      - 192.0.2.9
  ceph:
    blocklistedHosts: []
expect:
  row: Idle
  requeue: 5s
