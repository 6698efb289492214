about: A member's StatefulSet was scaled to zero.
base: three
observation:
  statefulSets:
    b:
      replicas: 0
expect:
  row: Recreate
  action:
    do: applyStatefulSet
    member: b
    role: voter
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.0.0.2:3300
  events:
  - ObjectApplied
  requeue: 1s
