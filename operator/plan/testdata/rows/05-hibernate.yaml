about: Hibernation is written to the status before the first monitor stops.
base: three
spec:
  hibernate: true
expect:
  row: Hibernate
  conditions:
    Available: False Hibernating
    Hibernated: False Hibernating
    Ready: False Hibernating
  events:
  - HibernationStarted
  requeue: now
