about: 'The outdated member is out of quorum: it is restarted first.'
base: three
out:
- c
observation:
  statefulSets:
    a:
      revisionWanted: r2
    b:
      revisionWanted: r2
    c:
      revisionWanted: r2
expect:
  row: Restart
  operation: 'Restart c: Outdated, Plan'
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Progressing: True Restart
    Ready: False MembersOut
    UpToDate: False Updating
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - RestartStarted
  requeue: now
