about: The leader steps down before it is removed.
base: five
spec:
  replicas: 3
observation:
  status:
    operation:
      id: op1
      type: Remove
      target: a
      replacement: null
      reason: Scale
      step: Plan
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:13:00Z
expect:
  row: Operation
  action:
    do: monitor
    via: a
    verb: stepDown
    expectedEpoch: 3
    operationId: op1/step-down
  operation: 'Remove a: Scale, StepDown'
  conditions:
    Progressing: True Remove
    Ready: False Scaling
  requeue: 1s
