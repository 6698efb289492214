about: 'An unknown monitor votes: it is removed.'
base: three
observation:
  probes:
    a:
      answer:
        quorum:
        - a
        - b
        - c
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
          inQuorum: true
        - name: zed
          rank: 3
          inQuorum: true
    b:
      answer:
        quorum:
        - a
        - b
        - c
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
          inQuorum: true
        - name: zed
          rank: 3
          inQuorum: true
    c:
      answer:
        quorum:
        - a
        - b
        - c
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
          inQuorum: true
        - name: zed
          rank: 3
          inQuorum: true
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
  row: UnknownMember
  operation: 'Remove zed: UnknownMember, Plan'
  conditions:
    Progressing: True Remove
    Ready: False Scaling
  events:
  - UnknownMember
  requeue: now
