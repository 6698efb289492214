about: The storage class has changed.
base: three
spec:
  storage:
    volumeClaimTemplate:
      storageClassName: fast
observation:
  claims:
    a:
      outdated: true
    b:
      outdated: true
    c:
      outdated: true
expect:
  row: Migrate
  operation: 'Replace b by d: Migrate, Plan'
  conditions:
    Progressing: True Replace
    Ready: False Updating
  events:
  - ReplaceStarted
  requeue: now
