about: A fence is recorded before it is set. An older, dead Node with the same address does not prevent it.
base: three
spec:
  hostFailure:
    fenceOutOfService: true
observation:
  nodes:
    worker:
      outOfService: true
      addresses:
      - 192.0.2.9
      created: 2025-06-01T00:00:00Z
    other:
      addresses:
      - 192.0.2.9
      created: 2024-01-01T00:00:00Z
  ceph:
    blocklistedHosts: []
expect:
  row: FenceNode
  action:
    do: recordFences
    via: a
    fences:
    - node: worker
      address: 192.0.2.9
      blocklisted: false
  requeue: 1s
