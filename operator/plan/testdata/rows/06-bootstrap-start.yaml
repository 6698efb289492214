about: Then the StatefulSet, in the role that creates a store.
base: empty
observation:
  status:
    fsid: 11111111-2222-3333-4444-555555555555
    nextMemberIndex: 1
    members:
    - name: a
    operation:
      id: op
      type: Bootstrap
      target: a
      reason: NewCluster
      step: Plan
      startedTime: 2026-01-01T11:59:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:09:00Z
  services:
    a:
      uid: s
      ip: 10.0.0.1
  claims:
    a:
      uid: c
expect:
  row: Operation
  action:
    do: applyStatefulSet
    member: a
    role: bootstrap
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.0.0.1:3300
  operation: 'Bootstrap a: NewCluster, Provision'
  conditions:
    Available: False Bootstrapping
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Progressing: True Bootstrap
    Ready: False Bootstrapping
    UpToDate: Unknown NoMembers
  requeue: 1s
