about: Two PVCs are Terminating. The peon is replaced first.
base: three
observation:
  claims:
    a:
      deleting: true
    b:
      deleting: true
expect:
  row: DeletedClaim
  operation: 'Replace b by d: ClaimDeleted, Plan'
  conditions:
    Progressing: True Replace
    Ready: False ClaimDeleted
    StorageHealthy: False ClaimDeleted
  events:
  - ReplaceStarted
  - StorageUnhealthy
  requeue: now
