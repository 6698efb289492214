about: A PVC's retention has expired.
base: three
observation:
  claims:
    x:
      uid: cx
      resourceVersion: '7'
      retiredUntil: 2026-01-01T11:00:00Z
expect:
  row: Sweep
  action:
    do: deleteClaim
    member: x
    target:
      uid: cx
      resourceVersion: '7'
  events:
  - VolumeDeleted
  requeue: 1s
