about: 'There is a quorum: nothing to recover.'
base: three
observation:
  recoveries:
  - name: lost-rack
    uid: rec1
    lost:
    - b
    - c
expect:
  row: Idle
  events:
  - RecoveryAborted
  recovery: 'Failed: there is a quorum: the operator replaces lost members automatically'
  requeue: 5s
