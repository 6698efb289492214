about: An invalid request is rejected once.
base: three
observation:
  cluster:
    request: please
expect:
  row: Request
  events:
  - RequestRefused
  requeue: now
