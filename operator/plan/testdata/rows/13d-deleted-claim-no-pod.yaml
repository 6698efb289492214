about: A finalizer keeps a Terminating PVC whose pod is gone. No pod can use it again, so the volume is lost.
base: three
out:
- b
observation:
  claims:
    b:
      deleting: true
  pods:
    b: null
expect:
  row: Replace
  operation: 'Replace b by d: VolumeLost, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
    StorageHealthy: False StoreLost
    UpToDate: False Updating
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
