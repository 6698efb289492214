about: An orphaned PVC is retired first.
base: three
observation:
  claims:
    x:
      uid: cx
      resourceVersion: '1'
expect:
  row: Sweep
  action:
    do: retireClaim
    member: x
    target:
      uid: cx
      resourceVersion: '1'
    until: 2026-01-02T12:00:00Z
  events:
  - VolumeRetained
  requeue: 1s
