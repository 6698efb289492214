about: The operator crashed before it wrote the MonRecovery's status.
base: three
observation:
  status:
    history:
    - id: rec1
      type: Recover
      target: a
      reason: MajorityLost
      result: Succeeded
      startedTime: 2026-01-01T11:50:00Z
      durationSeconds: 20
      message: mon.a has a quorum
  recoveries:
  - name: lost-rack
    uid: rec1
    lost:
    - b
    - c
expect:
  row: Idle
  recovery: 'Succeeded: mon.a has a quorum'
  requeue: 5s
