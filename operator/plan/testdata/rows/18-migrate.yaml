about: The node selector excludes the node of a local volume.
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
    n2:
      fits: false
expect:
  row: Migrate
  operation: 'Replace b by d: Migrate, Plan'
  conditions:
    Progressing: True Replace
    Ready: False Updating
    UpToDate: False Updating
  events:
  - ReplaceStarted
  requeue: now
