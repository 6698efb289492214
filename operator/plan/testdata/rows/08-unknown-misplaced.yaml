about: 'Services were restored with other addresses, so the monitors cannot reach each other: they are deleted first.'
base: three
out:
- a
- b
- c
observation:
  services:
    a:
      uid: service-a
      resourceVersion: '1'
      ip: 10.0.0.99
    b: null
expect:
  row: QuorumUnknown
  action:
    do: deleteService
    member: a
    target:
      uid: service-a
      resourceVersion: '1'
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  events:
  - ObjectDeleted
  requeue: 1s
