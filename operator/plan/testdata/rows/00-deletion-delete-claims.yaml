about: 'Deleted with Delete: the PVCs are deleted after the StatefulSets and Services.'
base: three
spec:
  deletionPolicy: Delete
observation:
  cluster:
    deleting: true
  statefulSets:
    a: null
    b: null
    c: null
  services:
    a: null
    b: null
    c: null
expect:
  row: Deletion
  action:
    do: deleteClaim
    member: a
    target:
      uid: claim-a
      resourceVersion: '1'
  conditions:
    Ready: False Updating
    UpToDate: False Updating
  events:
  - VolumeDeleted
  requeue: 1s
