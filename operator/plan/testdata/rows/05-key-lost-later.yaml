about: 'The key is lost in a running cluster: no new key is generated.'
base: three
observation:
  support:
  - kind: MonKeyring
    state: missing
expect:
  row: Idle
  conditions:
    Ready: False KeyLost
  requeue: 5s
