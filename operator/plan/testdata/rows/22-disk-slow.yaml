about: A monitor reports a slow disk.
base: three
observation:
  probes:
    a:
      answer:
        healthChecks:
          MON_DISK_SLOW: mon.b has a slow disk
expect:
  row: Idle
  conditions:
    StorageHealthy: False DiskSlow
  requeue: 5s
