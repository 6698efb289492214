about: 'A member''s StatefulSet and PVC are missing: it is replaced, not recreated.'
base: three
out:
- b
observation:
  statefulSets:
    b: null
  pods:
    b: null
  claims:
    b: null
expect:
  row: Replace
  operation: 'Replace b by d: VolumeLost, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
    StorageHealthy: False StoreLost
    UpToDate: False Updating
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
