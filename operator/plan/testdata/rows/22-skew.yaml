about: Clock skew is reported, and nothing is done.
base: three
observation:
  probes:
    a:
      answer:
        healthChecks:
          MON_CLOCK_SKEW: clock skew detected on mon.b
expect:
  row: Idle
  conditions:
    ClockSynchronized: False ClockSkew
  requeue: 5s
