about: 'Replace: the operation is complete.'
base: three
out:
- b
observation:
  status:
    operation:
      id: op1
      type: Replace
      target: b
      replacement: d
      reason: NodeDeleted
      step: Retire
      startedTime: 2026-01-01T11:58:00Z
      stepTime: 2026-01-01T11:59:00Z
      deadlineTime: 2026-01-01T12:13:00Z
    members:
    - name: a
      pvcUID: claim-a
      address: 10.0.0.1:3300
      nodeName: n1
      inQuorumSince: 2026-01-01T11:00:00Z
      rank: 0
    - name: b
      pvcUID: claim-b
      address: 10.0.0.2:3300
      nodeName: n2
      inQuorumSince: 2026-01-01T11:00:00Z
      rank: 1
    - name: c
      pvcUID: claim-c
      address: 10.0.0.3:3300
      nodeName: n3
      inQuorumSince: 2026-01-01T11:00:00Z
      rank: 2
    - name: d
      inQuorumSince: 2026-01-01T11:59:00Z
    nextMemberIndex: 4
  nodes:
    n2: null
  services:
    d:
      uid: sd
      ip: 10.0.0.4
    b: null
  claims:
    d:
      uid: cd
      phase: Bound
      bytes: 10737418240
    b:
      retiredUntil: 2026-01-02T12:00:00Z
  committed:
    learners: []
    epoch: 4
    voters:
    - name: a
      address: 10.0.0.1:3300
    - name: d
      address: 10.0.0.4:3300
    - name: c
      address: 10.0.0.3:3300
  statefulSets:
    d:
      uid: td
      resourceVersion: '1'
      role: voter
    b: null
  probes:
    a:
      answer:
        monmapEpoch: 4
        quorum:
        - a
        - d
        - c
        members:
        - name: a
          rank: 0
          inQuorum: true
        - name: d
          rank: 1
          inQuorum: true
        - name: c
          rank: 2
          inQuorum: true
    c:
      answer:
        monmapEpoch: 4
        quorum:
        - a
        - d
        - c
        members:
        - name: a
          rank: 0
          inQuorum: true
        - name: d
          rank: 1
          inQuorum: true
        - name: c
          rank: 2
          inQuorum: true
    d:
      at: 2026-01-01T12:00:00Z
      answer:
        fsid: 11111111-2222-3333-4444-555555555555
        state: peon
        ready: true
        leader: a
        electionEpoch: 4
        quorum:
        - a
        - d
        - c
        monmapEpoch: 4
        members:
        - name: a
          rank: 0
          inQuorum: true
        - name: d
          rank: 1
          inQuorum: true
        - name: c
          rank: 2
          inQuorum: true
expect:
  row: Operation
  conditions:
    Ready: False Updating
    UpToDate: False Updating
  events:
  - ReplaceSucceeded
  requeue: now
