about: A monitor has exited because its disk is full.
base: three
out:
- b
observation:
  pods:
    b:
      container: Waiting
      ready: false
      exitCode: 25
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
    StorageHealthy: False DiskFull
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - StorageUnhealthy
  requeue: 5s
