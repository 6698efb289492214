about: The spec does not ask for fencing.
base: three
spec:
  hostFailure:
    fenceOutOfService: false
observation:
  nodes:
    worker:
      ready: false
      outOfService: true
      addresses:
      - 192.0.2.9
  ceph:
    blocklistedHosts: []
expect:
  row: Idle
  requeue: 5s
