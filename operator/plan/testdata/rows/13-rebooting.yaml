about: 'The node is cordoned and not ready: it is under maintenance.'
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:54:00Z
    outCause: NodeUnreachable
observation:
  nodes:
    n2:
      ready: false
      cordoned: true
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  requeue: 5s
