about: Hibernation ends.
base: three
out:
- a
- b
- c
observation:
  status:
    hibernatedSince: 2026-01-01T11:00:00Z
  statefulSets: null
  pods: null
  nodes:
    n2: null
expect:
  row: Hibernate
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
    UpToDate: False Updating
  events:
  - HibernationEnded
  requeue: now
