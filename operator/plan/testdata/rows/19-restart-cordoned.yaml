about: The new pod of mon.b would find no node, so mon.c is restarted first.
base: three
observation:
  statefulSets:
    a:
      revisionWanted: r2
    b:
      revisionWanted: r2
    c:
      revisionWanted: r2
  nodes:
    n2:
      cordoned: true
expect:
  row: Restart
  operation: 'Restart c: Outdated, Plan'
  conditions:
    Progressing: True Restart
    Ready: False Updating
    UpToDate: False Updating
  events:
  - RestartStarted
  requeue: now
