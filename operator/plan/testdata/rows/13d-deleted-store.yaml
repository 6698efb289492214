about: The directory of a running monitor was deleted. It is replaced, although the cluster shall hibernate.
base: three
spec:
  hibernate: true
observation:
  probes:
    b:
      answer:
        storeBytes: 0
expect:
  row: DeletedClaim
  operation: 'Replace b by d: StoreDeleted, Plan'
  conditions:
    Hibernated: False StoreInDanger
    Progressing: True Replace
    Ready: False StoreDeleted
    StorageHealthy: False StoreDeleted
  events:
  - ReplaceStarted
  - StorageUnhealthy
  requeue: now
