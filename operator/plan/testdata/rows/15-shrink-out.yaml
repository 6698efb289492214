about: 'A member is out of quorum: that one is removed.'
base: five
spec:
  replicas: 3
out:
- b
expect:
  row: Shrink
  operation: 'Remove b: Scale, Plan'
  conditions:
    Degraded: True Degraded
    Progressing: True Remove
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - ScaleStarted
  requeue: now
