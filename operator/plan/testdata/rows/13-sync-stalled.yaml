about: The store sync has made no progress for 6 minutes.
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:01:00Z
    syncBytes: 5
    syncProgressTime: 2026-01-01T11:54:00Z
observation:
  probes:
    b:
      answer:
        fsid: 11111111-2222-3333-4444-555555555555
        state: synchronizing
        syncBytes: 5
expect:
  row: Replace
  operation: 'Replace b by d: SyncStalled, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
