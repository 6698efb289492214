# promtool test rules: a cluster is silent for 70 minutes, and then has every fault.
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="ceph", instance="b"}', values: '1x70 0x140'}
      - {series: 'up{job="other", instance="x"}', values: '0x210'}
      - {series: 'moncluster_ready{job="ceph", instance="b"}', values: '1x70'}
      - {series: 'moncluster_ready{job="ceph", instance="a"}', values: '1x190 0x20'}
      - {series: 'moncluster_voters{job="ceph", instance="a"}', values: '3x210'}
      - {series: 'moncluster_quorum_size{job="ceph", instance="a"}', values: '3x70 2x119 0x20'}
      - {series: 'ceph_health_detail{job="ceph", instance="a", name="MON_STORE_CORRUPT"}', values: '_x71 1x100'}
      - {series: 'moncluster_disk_size_bytes{job="ceph", instance="a"}', values: '100x210'}
      - {series: 'moncluster_disk_available_bytes{job="ceph", instance="a"}', values: '50x70 10x140'}
      - {series: 'moncluster_backup_interval_seconds{job="ceph", instance="a"}', values: '600x210'}
      - {series: 'moncluster_backup_age_seconds{job="ceph", instance="a"}', values: '600x70 600+60x140'}
      - {series: 'moncluster_certificate_expiry_timestamp_seconds{job="ceph", instance="a"}', values: '1213800x210'}
    promql_expr_test:
      - {eval_time: 70m, expr: ALERTS, exp_samples: []}
      - eval_time: 150m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="MonitorQuorumAtRisk"}', value: 1}
          - {labels: '{alertname="MonitorDown"}', value: 1}
          - {labels: '{alertname="MonitorStoreCorrupt"}', value: 1}
          - {labels: '{alertname="MonitorStoreLowSpace"}', value: 1}
          - {labels: '{alertname="MonitorBackupTooOld"}', value: 1}
          - {labels: '{alertname="MonitorCertificateExpiring"}', value: 1}
      - eval_time: 200m
        expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"MonitorQuorum.*|MonitorDown"})
        exp_samples:
          - {labels: '{alertname="MonitorQuorumLost"}', value: 1}
          - {labels: '{alertname="MonitorDown"}', value: 2}
