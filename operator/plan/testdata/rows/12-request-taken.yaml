about: A request that was handled is not handled again.
base: three
observation:
  cluster:
    request: replace:b:2026-01-01T11:59:50Z
  status:
    request:
      asked: 2026-01-01T11:59:50Z
      request: replace:b:2026-01-01T11:59:50Z
      result: Done
      message: ''
expect:
  row: Idle
  requeue: 5s
