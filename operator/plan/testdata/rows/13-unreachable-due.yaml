about: 'The node has not been ready for 6 minutes: replace.'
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
expect:
  row: Replace
  operation: 'Replace b by d: NodeUnreachable, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
