about: 'Two of five are out: the most certain failure is handled first.'
base: five
out:
- b
- d
members:
  b:
    outSince: 2026-01-01T11:30:00Z
    outCause: NodeUnreachable
  d:
    outSince: 2026-01-01T11:59:00Z
    outCause: NodeDeleted
observation:
  nodes:
    n2:
      ready: false
    n4: null
expect:
  row: Replace
  operation: 'Replace d by f: NodeDeleted, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
