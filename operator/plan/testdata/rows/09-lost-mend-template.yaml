about: 'Pods of an old revision crash: the template is updated first.'
base: three
out:
- b
- c
observation:
  status:
    quorum:
      leaderlessSince: 2026-01-01T11:57:00Z
  nodes: {}
  pods:
    b:
      container: Waiting
      revision: r0
    c:
      container: Waiting
      revision: r0
  statefulSets:
    b:
      revision: r0
expect:
  row: QuorumLost
  action:
    do: applyStatefulSet
    member: b
    role: voter
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.0.0.2:3300
  conditions:
    Available: False QuorumLost
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: True Lost
    FaultTolerant: False NoSlack
    Healing: False NoQuorum
    Ready: False QuorumLost
    UpToDate: False Updating
  events:
  - QuorumLost
  - ObjectApplied
  requeue: 1s
