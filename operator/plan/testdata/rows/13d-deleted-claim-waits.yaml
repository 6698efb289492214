about: The PVC of one member is Terminating while another member is out. Neither a replacement nor the rollout stops it.
base: three
out:
- c
observation:
  claims:
    b:
      deleting: true
  statefulSets:
    b:
      revisionWanted: r2
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    StorageHealthy: False ClaimDeleted
    UpToDate: False Updating
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - StorageUnhealthy
  requeue: 5s
