about: 'Restart: aborted, because another member must be replaced first.'
base: three
out:
- b
observation:
  status:
    operation:
      id: op1
      type: Restart
      target: a
      reason: Outdated
      step: Evict
      startedTime: 2026-01-01T11:59:00Z
      stepTime: 2026-01-01T11:59:30Z
      deadlineTime: 2026-01-01T12:14:00Z
      podUID: pod-a
  nodes:
    n2: null
expect:
  row: Operation
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - RestartAborted
  requeue: now
