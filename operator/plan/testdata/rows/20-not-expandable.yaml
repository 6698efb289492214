about: The class cannot expand volumes.
base: three
spec:
  storage:
    volumeClaimTemplate:
      resources:
        requests:
          storage: 100Gi
observation:
  claims:
    a:
      expandable: false
    b:
      expandable: false
    c:
      expandable: false
expect:
  row: Idle
  conditions:
    Ready: False NotExpandable
    StorageHealthy: False NotExpandable
  events:
  - StorageUnhealthy
  requeue: 5s
