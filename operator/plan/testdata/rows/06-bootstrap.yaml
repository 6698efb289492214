about: 'A new cluster: the fsid and the operation are recorded.'
base: empty
expect:
  row: Bootstrap
  operation: 'Bootstrap a: NewCluster, Plan'
  conditions:
    Available: False Bootstrapping
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Progressing: True Bootstrap
    Ready: False Bootstrapping
    UpToDate: Unknown NoMembers
  events:
  - BootstrapStarted
  requeue: now
