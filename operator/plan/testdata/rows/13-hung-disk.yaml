about: The monitor answers, but left the quorum 6 minutes ago because its disk is hung.
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:54:00Z
    outCause: Electing
observation:
  probes:
    b:
      answer:
        fsid: 11111111-2222-3333-4444-555555555555
        state: probing
expect:
  row: Replace
  operation: 'Replace b by d: Electing, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
