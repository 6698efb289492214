about: 'The node is out of service: the member is replaced immediately.'
base: three
out:
- b
observation:
  nodes:
    n2:
      ready: false
      outOfService: true
expect:
  row: Replace
  operation: 'Replace b by d: OutOfService, Plan'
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
