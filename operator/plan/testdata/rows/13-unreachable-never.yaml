about: 'The timeout is 0s: the member is never replaced.'
base: three
spec:
  healing:
    replaceAfter:
      nodeUnreachable: 0s
out:
- b
members:
  b:
    outSince: 2026-01-01T11:01:00Z
    outCause: NodeUnreachable
observation:
  nodes:
    n2:
      ready: false
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  requeue: 5s
