about: 'Grow: the new member is a voter, and does not answer.'
base: three
spec:
  replicas: 5
observation:
  status:
    operation:
      id: op1
      type: Add
      target: d
      reason: Scale
      step: Confirm
      startedTime: 2026-01-01T11:59:50Z
      stepTime: 2026-01-01T11:59:59Z
      deadlineTime: 2026-01-01T12:13:00Z
  probes:
    a:
      answer:
        monmapEpoch: 4
        members:
        - name: a
          rank: 0
          inQuorum: true
        - name: b
          rank: 1
          inQuorum: true
        - name: c
          rank: 2
          inQuorum: true
        - name: d
          rank: 3
expect:
  row: Operation
  operation: 'Add d: Scale, Confirm'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Add
    Ready: False MembersOut
  events:
  - QuorumAtRisk
  requeue: 1s
