about: A pod with the new image has failed for 30 s.
base: three
spec:
  image:
    repository: typo
out:
- b
observation:
  statefulSets:
    a:
      revisionWanted: r2
    b:
      revisionWanted: r2
      revision: r2
    c:
      revisionWanted: r2
  pods:
    b:
      revision: r2
      container: Waiting
      ready: false
      startError: ImagePullBackOff
  status:
    rollout:
      failingSince: 2026-01-01T11:59:30Z
expect:
  row: Rollback
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    UpToDate: False RolledBack
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - RolledBack
  requeue: now
