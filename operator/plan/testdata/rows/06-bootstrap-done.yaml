about: The first monitor leads.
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
  pods:
    a:
      uid: p
  probes:
    a:
      at: 2026-01-01T12:00:00Z
      answer:
        fsid: 11111111-2222-3333-4444-555555555555
        state: leader
        ready: true
        leader: a
        quorum:
        - a
        monmapEpoch: 1
        members:
        - name: a
          rank: 0
          inQuorum: true
expect:
  row: Operation
  conditions:
    FaultTolerant: False NoSlack
    Ready: False Scaling
    StorageHealthy: False NotExpandable
  events:
  - BootstrapSucceeded
  - StorageUnhealthy
  requeue: now
