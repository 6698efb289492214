about: The pod has been crashing for 6 minutes.
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:54:00Z
    outCause: NodeUnreachable
observation:
  pods:
    b:
      container: Waiting
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  requeue: 5s
