about: A member's volume is lost and the budget is not as it should be. That is put right before the replacement begins.
base: three
out:
- b
observation:
  claims:
    b: null
  support:
  - kind: DisruptionBudget
    state: differs
expect:
  row: Prepare
  action:
    do: applySupport
    kind: DisruptionBudget
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    StorageHealthy: False StoreLost
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ObjectApplied
  requeue: 1s
