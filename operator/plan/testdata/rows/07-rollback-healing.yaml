about: A member is lost while no node matches the spec, so healing uses the last good settings.
base: three
spec:
  placement:
    nodeSelector:
      disk: sdd
out:
- b
observation:
  nodes:
    n2: null
    n4:
      fits: false
    n5: null
    n6: null
    n7: null
  alternativeNodes:
    n4:
      ready: true
      fits: true
expect:
  row: Rollback
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    UpToDate: False HealingFirst
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - RolloutHeld
  requeue: now
