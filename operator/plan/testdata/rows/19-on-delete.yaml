about: The administrator deletes pods, so their templates must be current.
base: three
spec:
  update:
    strategy: OnDelete
observation:
  statefulSets:
    a:
      revisionWanted: r2
    b:
      revisionWanted: r2
    c:
      revisionWanted: r2
expect:
  row: Restart
  action:
    do: applyStatefulSet
    member: a
    role: voter
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.0.0.1:3300
  conditions:
    Ready: False Updating
    UpToDate: False WaitingForDeletion
  events:
  - ObjectApplied
  requeue: 1s
