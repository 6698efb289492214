about: An administrator has blocklisted a ready node. That is reported, and not lifted.
base: three
spec:
  hostFailure:
    fenceOutOfService: true
observation:
  nodes:
    worker:
      ready: true
      addresses:
      - 192.0.2.9
  ceph:
    blocklistedHosts:
    - 192.0.2.9
expect:
  row: Idle
  conditions:
    NodesAllowed: False Blocklisted
  requeue: 5s
