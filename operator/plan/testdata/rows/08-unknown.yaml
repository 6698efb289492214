about: 'No monitor answers, and their nodes are not known to be dead: nothing is done.'
base: three
out:
- a
- b
- c
expect:
  row: QuorumUnknown
  conditions:
    Available: Unknown QuorumUnknown
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False NoQuorum
    Ready: Unknown QuorumUnknown
  requeue: 5s
