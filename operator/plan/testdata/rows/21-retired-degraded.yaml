about: 'A PVC''s retention has expired, and a member is out: nothing is deleted.'
base: three
out:
- b
observation:
  claims:
    x:
      uid: cx
      retiredUntil: 2026-01-01T11:00:00Z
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
