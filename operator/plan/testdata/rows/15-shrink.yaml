about: 'Five vote, three are wanted: the youngest is removed.'
base: five
spec:
  replicas: 3
expect:
  row: Shrink
  operation: 'Remove e: Scale, Plan'
  conditions:
    Progressing: True Remove
    Ready: False Scaling
  events:
  - ScaleStarted
  requeue: now
