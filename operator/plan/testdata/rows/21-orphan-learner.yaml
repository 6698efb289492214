about: A learner belongs to no operation.
base: three
observation:
  committed:
    learners:
    - name: x
      address: 10.0.0.9:3300
    epoch: 3
    voters:
    - name: a
      address: 10.0.0.1:3300
    - name: b
      address: 10.0.0.2:3300
    - name: c
      address: 10.0.0.3:3300
expect:
  row: Sweep
  action:
    do: monitor
    via: a
    verb:
      removeLearner:
        name: x
    expectedEpoch: 3
    operationId: sweep-x-3-1767268800
  events:
  - ObjectDeleted
  requeue: 1s
