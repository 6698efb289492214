about: A member's Service has its address, although an earlier request was rejected. The member is not replaced while it starts.
base: three
out:
- c
observation:
  addressesRefused:
  - c
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  requeue: 5s
