about: 'Pods of an old revision crash: they are recreated.'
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
expect:
  row: QuorumLost
  action:
    do: deletePod
    member: b
    target:
      uid: pod-b
      resourceVersion: '1'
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
  - RestartStarted
  requeue: 1s
