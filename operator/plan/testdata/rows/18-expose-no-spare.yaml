about: network.expose is set, and there is no spare node.
base: three
spec:
  network:
    expose:
      type: LoadBalancer
observation:
  nodes:
    n4: null
    n5: null
    n6: null
    n7: null
expect:
  row: Idle
  conditions:
    Healing: False NoSpareNode
    Ready: False Updating
  events:
  - NoSpareNode
  requeue: 5s
