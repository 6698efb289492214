about: A bad image was reverted, and there is no spare node. The pod is recreated at once.
base: three
out:
- b
members:
  b:
    outSince: 2026-01-01T11:00:00Z
observation:
  pods:
    b:
      revision: r2
      container: Waiting
      ready: false
      startError: ImagePullBackOff
  nodes:
    n4: null
    n5: null
    n6: null
    n7: null
expect:
  row: Repair
  action:
    do: deletePod
    member: b
    target:
      uid: pod-b
      resourceVersion: '1'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    UpToDate: False Updating
  events:
  - QuorumAtRisk
  - RestartStarted
  requeue: 1s
