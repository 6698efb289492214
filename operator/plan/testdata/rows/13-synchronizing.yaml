about: 'The store sync makes progress: the member is never replaced.'
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:01:00Z
    syncBytes: 5
    syncProgressTime: 2026-01-01T11:59:00Z
observation:
  probes:
    b:
      answer:
        fsid: 11111111-2222-3333-4444-555555555555
        state: synchronizing
        syncBytes: 9
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  requeue: 5s
