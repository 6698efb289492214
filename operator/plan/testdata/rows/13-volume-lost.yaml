about: 'The PVC is deleted: the member is replaced immediately.'
base: three
out:
- b
observation:
  claims:
    b: null
  pods:
    b:
      container: Waiting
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
