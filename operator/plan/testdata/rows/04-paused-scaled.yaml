about: 'Paused: a scaled StatefulSet is left as it is.'
base: three
spec:
  paused: true
observation:
  statefulSets:
    b:
      replicas: 0
expect:
  row: Paused
  conditions:
    Healing: False Paused
  events:
  - PlannedAction
  requeue: 5s
