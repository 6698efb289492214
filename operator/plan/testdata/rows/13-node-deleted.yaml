about: 'The node is deleted: the member is replaced immediately.'
base: three
out:
- b
observation:
  nodes:
    n2: null
expect:
  row: Replace
  operation: 'Replace b by d: NodeDeleted, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
