about: In a running cluster, a support object is updated when the planner is idle.
base: three
observation:
  support:
  - kind: DisruptionBudget
    state: differs
expect:
  row: Prepare
  action:
    do: applySupport
    kind: DisruptionBudget
  events:
  - ObjectApplied
  requeue: 1s
