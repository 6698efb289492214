about: Another Service has the address of a member that is still in quorum. No client reaches it.
base: three
observation:
  services:
    b: null
  addressesRefused:
  - b
expect:
  row: Replace
  operation: 'Replace b by d: AddressLost, Plan'
  conditions:
    Progressing: True Replace
  events:
  - ReplaceStarted
  requeue: now
