about: 'Pods wait for deleted ConfigMaps: these are recreated without a quorum.'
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
    c:
      container: Waiting
  statefulSets:
    b:
      configured: false
    c:
      configured: false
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
  events:
  - QuorumLost
  - ObjectApplied
  requeue: 1s
