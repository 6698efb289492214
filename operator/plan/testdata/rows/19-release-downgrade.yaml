about: A release cannot be lowered.
base: three
spec:
  release: reef
observation:
  committed:
    release: tentacle
expect:
  row: Idle
  conditions:
    Ready: False ReleaseRefused
  events:
  - ReleaseRefused
  requeue: 5s
