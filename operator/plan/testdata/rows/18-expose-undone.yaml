about: network.expose is reverted after one member was replaced.
base: three
members:
  b:
    expose: LoadBalancer
observation:
  services:
    b:
      expose: LoadBalancer
expect:
  row: Expose
  operation: 'Replace b by d: Expose, Plan'
  conditions:
    Progressing: True Replace
    Ready: False Updating
  events:
  - ReplaceStarted
  requeue: now
