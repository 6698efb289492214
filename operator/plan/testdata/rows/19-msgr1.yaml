about: msgr1 is enabled and the Services have the port. A peon is first.
base: three
spec:
  network:
    msgr1: true
observation:
  services:
    a:
      msgr1: true
    b:
      msgr1: true
    c:
      msgr1: true
expect:
  row: Msgr1
  action:
    do: setMsgr1
    via: a
    member: b
    address: 10.0.0.2:3300
    enabled: true
  conditions:
    Ready: False Updating
  events:
  - Msgr1Changed
  requeue: 1s
