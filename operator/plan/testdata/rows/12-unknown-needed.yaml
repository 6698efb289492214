about: 'An unknown monitor votes, and the quorum needs it: it is kept.'
base: three
observation:
  probes:
    a:
      answer:
        quorum:
        - a
        - b
        - zed
        members:
        - name: a
          rank: 0
          inQuorum: true
        - name: b
          rank: 1
          inQuorum: true
        - name: c
          rank: 2
          inQuorum: false
        - name: zed
          rank: 3
          inQuorum: true
    b:
      answer:
        quorum:
        - a
        - b
        - zed
        members:
        - name: a
          rank: 0
          inQuorum: true
        - name: b
          rank: 1
          inQuorum: true
        - name: c
          rank: 2
          inQuorum: false
        - name: zed
          rank: 3
          inQuorum: true
    c:
      answer: null
  committed:
    voters:
    - name: a
      address: 10.0.0.1:3300
    - name: b
      address: 10.0.0.2:3300
    - name: c
      address: 10.0.0.3:3300
    - name: zed
      address: 10.0.0.4:3300
expect:
  row: Idle
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Healing: False UnknownMember
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - UnknownMember
  requeue: 5s
