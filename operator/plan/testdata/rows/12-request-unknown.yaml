about: A request arrives while the committed monmap is briefly unknown; it is retried.
base: three
observation:
  committed: null
  cluster:
    request: replace:b:2026-01-01T11:59:50Z
expect:
  row: Idle
  requeue: 5s
