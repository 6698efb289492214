about: The monitor that answers as mon.b has another fsid.
base: three
out:
- b
observation:
  probes:
    b:
      answer:
        fsid: other
        state: probing
expect:
  row: Fence
  action:
    do: applyService
    member: b
    ip: 10.0.0.2
    fenced: true
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - StaleMemberFenced
  requeue: 1s
