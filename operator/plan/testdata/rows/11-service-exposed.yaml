about: 'The Service of a member with a load balancer is missing: it requests its previous address.'
base: three
spec:
  network:
    expose:
      type: LoadBalancer
members:
  b:
    expose: LoadBalancer
observation:
  services:
    b: null
expect:
  row: Recreate
  action:
    do: applyService
    member: b
    ip: 10.0.0.2
    expose: LoadBalancer
    fenced: false
  conditions:
    Ready: False Updating
  events:
  - ObjectApplied
  requeue: 1s
