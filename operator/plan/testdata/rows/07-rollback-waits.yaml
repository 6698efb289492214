about: A pod with the new image has just begun to fail.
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
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    UpToDate: False Updating
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  requeue: 5s
