about: The monitor reports a corrupt store.
base: three
out:
- b
observation:
  pods:
    b:
      container: Terminated
      exitCode: 22
expect:
  row: Replace
  operation: 'Replace b by d: StoreCorrupt, Plan'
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
