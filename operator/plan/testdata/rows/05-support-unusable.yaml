about: The keyring Secret that the administrator provides is missing.
base: empty
observation:
  support:
  - kind: MonKeyring
    state:
      unusable: 'Secret my-keyring is missing: create it'
expect:
  row: Prepare
  conditions:
    Available: False Bootstrapping
    ClockSynchronized: Unknown QuorumUnknown
    Degraded: Unknown QuorumUnknown
    FaultTolerant: Unknown QuorumUnknown
    Healing: False HealingSuspended
    Ready: False ReferenceUnusable
    UpToDate: Unknown NoMembers
  events:
  - HealingSuspended
  requeue: 5s
