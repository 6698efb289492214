about: The administrator requests that the leader steps down.
base: three
observation:
  cluster:
    request: step-down:2026-01-01T11:59:50Z
expect:
  row: Request
  operation: 'StepDown a: Requested, Plan'
  conditions:
    Progressing: True StepDown
  events:
  - StepDown
  requeue: now
