about: Three replacements have failed on the member's own node, and there is no other.
base: three
out:
- b
members:
  b:
    failedReplacements: 3
observation:
  claims:
    b: null
  nodes:
    n4: null
    n5: null
    n6: null
    n7: null
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Healing: False ReplacementsFailing
    Ready: False MembersOut
    StorageHealthy: False StoreLost
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ReplacementsFailing
  requeue: 5s
