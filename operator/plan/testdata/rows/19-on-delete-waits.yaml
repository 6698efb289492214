about: The templates are current, and the administrator deletes the pods.
base: three
spec:
  update:
    strategy: OnDelete
observation:
  statefulSets:
    a:
      revision: r2
      revisionWanted: r2
expect:
  row: Idle
  conditions:
    Ready: False Updating
    UpToDate: False WaitingForDeletion
  requeue: 5s
