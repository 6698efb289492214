about: A retired PVC is kept.
base: three
observation:
  claims:
    x:
      uid: cx
      retiredUntil: 2026-01-02T00:00:00Z
expect:
  row: Idle
  requeue: 5s
