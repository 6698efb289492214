about: 'Grow: the new voter is in its first election, under a monmap that it has not committed yet; no alert fires.'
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
    d:
      at: 2026-01-01T12:00:00Z
      answer:
        fsid: 11111111-2222-3333-4444-555555555555
        state: electing
        monmapEpoch: 3
        lastCommitted: 999900
expect:
  row: Operation
  operation: 'Add d: Scale, Confirm'
  conditions:
    Degraded: True Degraded
    FaultTolerant: False NoSlack
    Progressing: True Add
    Ready: False MembersOut
  requeue: 1s
