about: Every store is on this Ceph cluster, and no other class is known.
base: three
observation:
  claims:
    a:
      circular: true
    b:
      circular: true
    c:
      circular: true
expect:
  row: Idle
  conditions:
    FaultTolerant: False NoSlack
    Ready: False CircularStorage
    StorageHealthy: False CircularStorage
  events:
  - StorageUnhealthy
  requeue: 5s
