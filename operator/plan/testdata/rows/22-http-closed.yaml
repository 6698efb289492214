about: 'A monitor votes without its HTTP endpoint: nothing is changed, and the cluster is not Ready.'
base: three
observation:
  probes:
    a:
      answer:
        healthChecks:
          MON_HTTP_CLOSED: mon c cannot open the HTTP endpoint
    c:
      answer: null
expect:
  row: Idle
  conditions:
    Ready: False HttpClosed
  requeue: 5s
