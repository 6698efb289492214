about: A request has waited for a while, and the committed monmap is still unknown.
base: three
observation:
  committed: null
  cluster:
    request: replace:b:2026-01-01T11:58:50Z
expect:
  row: Request
  events:
  - RequestRefused
  requeue: now
