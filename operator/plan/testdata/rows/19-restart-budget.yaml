about: 'Restart: the PDB may still be raised for an earlier operation, so it is updated before the eviction.'
base: three
observation:
  statefulSets:
    b:
      revisionWanted: r2
      revision: r2
  status:
    operation:
      id: op1
      type: Restart
      target: b
      replacement: null
      reason: Outdated
      step: Provision
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:13:00Z
      podUID: pod-b
  support:
  - kind: DisruptionBudget
    state: differs
expect:
  row: Operation
  action:
    do: applySupport
    kind: DisruptionBudget
  operation: 'Restart b: Outdated, Evict'
  conditions:
    Progressing: True Restart
    Ready: False Updating
    UpToDate: False Updating
  events:
  - ObjectApplied
  requeue: 1s
