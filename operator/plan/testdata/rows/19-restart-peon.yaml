about: 'All members are outdated: a peon is restarted first.'
base: three
observation:
  statefulSets:
    a:
      revisionWanted: r2
    b:
      revisionWanted: r2
    c:
      revisionWanted: r2
expect:
  row: Restart
  operation: 'Restart b: Outdated, Plan'
  conditions:
    Progressing: True Restart
    Ready: False Updating
    UpToDate: False Updating
  events:
  - RestartStarted
  requeue: now
