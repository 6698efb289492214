about: A newer node has the address of a tainted one, and is not ready.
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
      created: 2026-01-01T00:00:00Z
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
      addressReused: true
  requeue: 1s
