about: 'Deleted with Retain: the finalizer is removed and the PVCs are kept.'
base: three
observation:
  cluster:
    deleting: true
expect:
  row: Deletion
  action:
    do: removeFinalizer
  events:
  - ObjectDeleted
  requeue: 1s
