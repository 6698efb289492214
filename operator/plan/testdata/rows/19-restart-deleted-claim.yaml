about: 'Restart: the PVC was deleted after the operation began, so the pod is not evicted.'
base: three
observation:
  claims:
    b:
      deleting: true
  statefulSets:
    b:
      revisionWanted: r2
      revision: r2
  status:
    operation:
      id: op1
      type: Restart
      target: b
      reason: Outdated
      step: Plan
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:13:00Z
      podUID: pod-b
expect:
  row: Operation
  conditions:
    Ready: False ClaimDeleted
    StorageHealthy: False ClaimDeleted
    UpToDate: False Updating
  events:
  - RestartAborted
  - StorageUnhealthy
  requeue: now
