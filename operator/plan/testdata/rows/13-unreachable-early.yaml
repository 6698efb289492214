about: 'The node has not been ready for 4 minutes: wait.'
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:56:00Z
    outCause: NodeUnreachable
observation:
  nodes:
    n2:
      ready: false
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  requeue: 5s
