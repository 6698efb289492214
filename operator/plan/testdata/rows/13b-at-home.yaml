about: Only the member's own node is available, and only its volume is lost.
base: three
out:
- b
observation:
  claims:
    b: null
  nodes:
    n4: null
    n5: null
    n6: null
    n7: null
expect:
  row: Replace
  operation: 'Replace b by d: VolumeLost, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
    StorageHealthy: False StoreLost
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
