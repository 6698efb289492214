about: Nothing is healed during hibernation.
base: three
spec:
  hibernate: true
out:
- a
- b
- c
observation:
  status:
    hibernatedSince: 2026-01-01T11:00:00Z
  statefulSets: null
  pods: null
  nodes:
    n2: null
expect:
  row: Hibernate
  conditions:
    Available: False Hibernated
    Ready: False Hibernated
  requeue: 5s
