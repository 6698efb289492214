about: Monitors without the command endpoint are not asked.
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
  ceph:
    noCommands: true
expect:
  row: Idle
  conditions:
    Ready: False Updating
  requeue: 5s
