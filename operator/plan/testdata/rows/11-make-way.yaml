about: 'A new member has taken the node of a voter''s volume: it is removed.'
base: three
out:
- b
observation:
  status:
    operation:
      id: op1
      type: Add
      target: d
      replacement: null
      reason: Scale
      step: Provision
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:13:00Z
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
  services:
    d:
      uid: sd
      ip: 10.0.0.4
  claims:
    d:
      uid: cd
      nodes:
      - n2
  statefulSets:
    d:
      uid: td
      role: learner
  pods:
    d:
      uid: pd
      node: n2
    b:
      node: null
      unschedulable: true
      phase: Pending
      container: Waiting
expect:
  row: Recreate
  action:
    do: deleteStatefulSet
    member: d
    target:
      uid: td
      resourceVersion: ''
  operation: 'Add d: Scale, Provision, aborting'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Add
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ObjectDeleted
  requeue: 1s
