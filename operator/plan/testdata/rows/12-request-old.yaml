about: An old request, perhaps from a backup, is rejected.
base: three
observation:
  cluster:
    request: replace:b:2026-01-01T11:00:00Z
expect:
  row: Request
  events:
  - RequestRefused
  requeue: now
