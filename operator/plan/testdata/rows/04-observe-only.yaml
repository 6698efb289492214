about: 'ObserveOnly: the planned action is reported.'
base: three
spec:
  healing:
    mode: ObserveOnly
out:
- b
members:
  b:
    outSince: 2026-01-01T11:54:00Z
    outCause: NodeUnreachable
observation:
  nodes:
    n2:
      ready: false
expect:
  row: Paused
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Healing: False ObserveOnly
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  - PlannedAction
  requeue: 5s
