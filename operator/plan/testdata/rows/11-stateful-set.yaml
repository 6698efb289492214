about: 'A member''s StatefulSet is missing: it is recreated in the role that creates no store.'
base: three
out:
- b
observation:
  statefulSets:
    b: null
  pods:
    b: null
expect:
  row: Recreate
  action:
    do: applyStatefulSet
    member: b
    role: voter
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.0.0.2:3300
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    UpToDate: False Updating
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ObjectApplied
  requeue: 1s
