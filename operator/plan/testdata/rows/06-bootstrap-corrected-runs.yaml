about: A pod that runs and does not lead yet is left alone.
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
  statefulSets:
    a:
      uid: t
      role: bootstrap
      revision: r2
      revisionWanted: r2
  pods:
    a:
      uid: p
      node: n1
      revision: r1
      phase: Running
      container: Running
expect:
  row: Operation
  operation: 'Bootstrap a: NewCluster, Confirm'
  conditions:
    Available: False Bootstrapping
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Progressing: True Bootstrap
    Ready: False Bootstrapping
    UpToDate: Unknown NoMembers
  requeue: 1s
