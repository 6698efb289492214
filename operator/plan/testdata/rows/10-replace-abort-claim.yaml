about: 'Replace: aborting, the PVC is retired.'
base: three
out:
- b
observation:
  status:
    operation:
      id: op1
      type: Replace
      target: b
      replacement: d
      reason: NodeDeleted
      step: Provision
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:13:00Z
      abort: late
    members:
    - name: a
      pvcUID: claim-a
      address: 10.0.0.1:3300
      nodeName: n1
      inQuorumSince: 2026-01-01T11:00:00Z
      rank: 0
    - name: b
      pvcUID: claim-b
      address: 10.0.0.2:3300
      nodeName: n2
      inQuorumSince: 2026-01-01T11:00:00Z
      rank: 1
    - name: c
      pvcUID: claim-c
      address: 10.0.0.3:3300
      nodeName: n3
      inQuorumSince: 2026-01-01T11:00:00Z
      rank: 2
    - name: d
    nextMemberIndex: 4
  nodes:
    n2: null
  claims:
    d:
      uid: cd
      phase: Bound
      bytes: 10737418240
expect:
  row: Operation
  action:
    do: retireClaim
    member: d
    target:
      uid: cd
      resourceVersion: ''
    until: 2026-01-01T12:00:00Z
  operation: 'Replace b by d: NodeDeleted, Abort, aborting'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  requeue: 1s
