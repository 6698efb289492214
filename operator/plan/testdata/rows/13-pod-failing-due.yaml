about: The pod has been crashing for 11 minutes.
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:49:00Z
    outCause: PodFailing
observation:
  pods:
    b:
      container: Waiting
expect:
  row: Replace
  operation: 'Replace b by d: PodFailing, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
