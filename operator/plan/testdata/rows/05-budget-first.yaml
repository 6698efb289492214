about: A member's volume is lost and the PDB is outdated. The PDB is updated before the replacement starts.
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
