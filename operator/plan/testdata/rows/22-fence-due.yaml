about: A node is out of service and not ready, so its address is blocklisted.
base: three
spec:
  hostFailure:
    fenceOutOfService: true
observation:
  nodes:
    worker:
      ready: false
      outOfService: true
      addresses:
      - 192.0.2.9
  ceph:
    blocklistedHosts: []
    recordedFences:
    - node: worker
      address: 192.0.2.9
      blocklisted: false
expect:
  row: FenceNode
  action:
    do: setFence
    via: a
    node: worker
    address: 192.0.2.9
    enabled: true
  events:
  - NodeFenced
  requeue: 1s
