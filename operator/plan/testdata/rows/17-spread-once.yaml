about: Two members share a node, and one was moved half an hour ago.
base: three
observation:
  pods:
    c:
      node: n2
  status:
    healing:
      replacements:
      - time: 2026-01-01T11:30:00Z
        member: x
        reason: Spread
expect:
  row: Idle
  conditions:
    TopologySatisfied: False Crowded
  requeue: 5s
