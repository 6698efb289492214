about: The node has just returned after 6 minutes, and its monitor gets time to rejoin.
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:54:00Z
    outCause: NodeUnreachable
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  requeue: 5s
