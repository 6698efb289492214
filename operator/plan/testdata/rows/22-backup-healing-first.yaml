about: 'A backup is due and a node is gone: the replacement comes first.'
base: three
spec:
  backup:
    persistentVolumeClaim:
      claimName: backups
out:
- b
observation:
  nodes:
    n2: null
expect:
  row: Replace
  operation: 'Replace b by d: NodeDeleted, Plan'
  conditions:
    BackedUp: Unknown NoBackup
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Replace
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - ReplaceStarted
  requeue: now
