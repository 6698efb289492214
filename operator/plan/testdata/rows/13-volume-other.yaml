about: Another PVC of the same name is not the member's store.
base: three
out:
- b
observation:
  claims:
    b:
      uid: other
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
