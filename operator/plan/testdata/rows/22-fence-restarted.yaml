about: A fenced node has restarted. The fence stays while the taint does.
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
  status:
    fencedNodes:
    - node: worker
      address: 192.0.2.9
      blocklisted: true
  ceph:
    blocklistedHosts:
    - 192.0.2.9
    recordedFences:
    - node: worker
      address: 192.0.2.9
      blocklisted: true
expect:
  row: Idle
  requeue: 5s
