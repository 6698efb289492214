about: A replacement is requested, and only the member's own node is available.
base: three
observation:
  cluster:
    request: replace:b:2026-01-01T11:59:50Z
  nodes:
    n4: null
    n5: null
    n6: null
    n7: null
expect:
  row: Request
  operation: 'Replace b by d: Requested, Plan'
  conditions:
    Progressing: True Replace
  events:
  - ReplaceStarted
  requeue: now
