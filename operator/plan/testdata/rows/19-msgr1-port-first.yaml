about: The monmap names no port that the Service lacks.
base: three
spec:
  network:
    msgr1: true
expect:
  row: Idle
  conditions:
    Ready: False Updating
  requeue: 5s
