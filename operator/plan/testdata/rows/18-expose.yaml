about: A running cluster is exposed externally. The leader is replaced last.
base: three
spec:
  network:
    expose:
      type: LoadBalancer
expect:
  row: Expose
  operation: 'Replace b by d: Expose, Plan'
  conditions:
    Progressing: True Replace
    Ready: False Updating
  events:
  - ReplaceStarted
  requeue: now
