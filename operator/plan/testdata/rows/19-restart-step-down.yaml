about: 'Restart: the leader steps down.'
base: three
observation:
  statefulSets:
    a:
      revisionWanted: r2
      revision: r2
  status:
    operation:
      id: op1
      type: Restart
      target: a
      replacement: null
      reason: Outdated
      step: Provision
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:13:00Z
      podUID: pod-a
expect:
  row: Operation
  action:
    do: monitor
    via: a
    verb: stepDown
    expectedEpoch: 3
    operationId: op1/step-down
  operation: 'Restart a: Outdated, StepDown'
  conditions:
    Progressing: True Restart
    Ready: False Updating
    UpToDate: False Updating
  requeue: 1s
