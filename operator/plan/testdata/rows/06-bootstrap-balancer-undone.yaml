about: No load balancer assigns an address, and network.expose is removed.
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
      expose: LoadBalancer
expect:
  row: Operation
  action:
    do: applyService
    member: a
    fenced: false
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
