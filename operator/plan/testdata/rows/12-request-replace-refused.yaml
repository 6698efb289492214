about: A replacement is requested while another member is out.
base: three
out:
- c
observation:
  cluster:
    request: replace:b:2026-01-01T11:59:50Z
expect:
  row: Request
  conditions:
    Degraded: True AtRisk
    FaultTolerant: False NoSlack
    Ready: False MembersOut
  events:
  - MemberOutOfQuorum
  - QuorumAtRisk
  - RequestRefused
  requeue: now
