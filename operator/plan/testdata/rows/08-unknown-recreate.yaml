about: 'No monitor answers, and a StatefulSet is missing: it is recreated.'
base: three
out:
- a
- b
- c
observation:
  statefulSets:
    b: null
expect:
  row: QuorumUnknown
  action:
    do: applyStatefulSet
    member: b
    role: voter
    fsid: 11111111-2222-3333-4444-555555555555
    address: 10.0.0.2:3300
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
    UpToDate: False Updating
  events:
  - ObjectApplied
  requeue: 1s
