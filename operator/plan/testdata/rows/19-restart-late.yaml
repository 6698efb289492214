about: 'Restart: aborted after its timeout, and no other pod is touched.'
base: three
out:
- b
observation:
  statefulSets:
    b:
      revisionWanted: r2
      revision: r2
  status:
    operation:
      id: op1
      type: Restart
      target: b
      replacement: null
      reason: Outdated
      step: Provision
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T11:59:00Z
      podUID: pod-b
expect:
  row: Operation
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    UpToDate: False Updating
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - RestartAborted
  requeue: now
