about: No node matches the node selector. No pod is stopped.
base: three
spec:
  placement:
    nodeSelector:
      disk: ssd
observation:
  statefulSets:
    a:
      revisionWanted: r2
    b:
      revisionWanted: r2
    c:
      revisionWanted: r2
  nodes:
    n1:
      fits: false
    n2:
      fits: false
    n3:
      fits: false
    n4:
      fits: false
    n5:
      fits: false
    n6:
      fits: false
    n7:
      fits: false
expect:
  row: Idle
  conditions:
    Healing: False NoSpareNode
    Ready: False Updating
    UpToDate: False Updating
  events:
  - NoSpareNode
  requeue: 5s
