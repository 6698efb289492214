about: Peons stop before the leader.
base: three
spec:
  hibernate: true
observation:
  status:
    hibernatedSince: 2026-01-01T11:00:00Z
expect:
  row: Hibernate
  action:
    do: deleteStatefulSet
    member: b
    target:
      uid: set-b
      resourceVersion: '1'
  conditions:
    Available: False Hibernating
    Hibernated: False Hibernating
    Ready: False Hibernating
  events:
  - ObjectDeleted
  requeue: 1s
