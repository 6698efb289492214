about: The administrator requests a replacement.
base: three
observation:
  cluster:
    request: replace:b:2026-01-01T11:59:50Z
expect:
  row: Request
  operation: 'Replace b by d: Requested, Plan'
  conditions:
    Progressing: True Replace
  events:
  - ReplaceStarted
  requeue: now
