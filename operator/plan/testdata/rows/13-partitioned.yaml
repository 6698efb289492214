about: The monitor runs, and both peers have reported it out of quorum for 6 minutes.
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:54:00Z
    outCause: Partitioned
expect:
  row: Replace
  operation: 'Replace b by d: Partitioned, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
