about: A new node has the address of a fenced one.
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
    new:
      ready: true
      outOfService: false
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
  row: FenceNode
  action:
    do: setFence
    via: a
    node: worker
    address: 192.0.2.9
    enabled: false
  conditions:
    NodesAllowed: False Blocklisted
  events:
  - NodeUnfenced
  requeue: 1s
