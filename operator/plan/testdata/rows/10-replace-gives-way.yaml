about: 'Replace as requested: aborted, because another member must be replaced first.'
base: three
out:
- b
observation:
  status:
    operation:
      id: op1
      type: Replace
      target: a
      replacement: d
      reason: Requested
      step: Commit
      startedTime: 2026-01-01T11:59:00Z
      stepTime: 2026-01-01T11:59:30Z
      deadlineTime: 2026-01-01T12:14:00Z
    healing:
      replacements:
      - time: 2026-01-01T11:59:00Z
        member: a
        reason: Requested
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
      pvcUID: cd
      address: 10.0.0.4:3300
      nodeName: n4
    nextMemberIndex: 4
  nodes:
    n2: null
  services:
    d:
      uid: sd
      ip: 10.0.0.4
  claims:
    d:
      uid: cd
      phase: Bound
      bytes: 10737418240
      nodes:
      - n4
  pods:
    d:
      uid: pd
      node: n4
      phase: Running
      container: Running
  committed:
    learners:
    - name: d
      address: 10.0.0.4:3300
    epoch: 3
    voters:
    - name: a
      address: 10.0.0.1:3300
    - name: b
      address: 10.0.0.2:3300
    - name: c
      address: 10.0.0.3:3300
  statefulSets:
    d:
      uid: td
      resourceVersion: '1'
      role: learner
expect:
  row: Operation
  action:
    do: monitor
    via: a
    verb:
      removeLearner:
        name: d
    expectedEpoch: 3
    operationId: op1/learner-remove-1767268800
  operation: 'Replace a by d: Requested, Abort, aborting'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  requeue: 1s
