about: A PDB that the spec has disabled is deleted when the planner is idle.
base: three
observation:
  support:
  - kind: DisruptionBudget
    state: unwanted
expect:
  row: Prepare
  action:
    do: deleteSupport
    kind: DisruptionBudget
  events:
  - ObjectDeleted
  requeue: 1s
