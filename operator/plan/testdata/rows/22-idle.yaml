about: The cluster is healthy.
base: three
expect:
  row: Idle
  requeue: 5s
