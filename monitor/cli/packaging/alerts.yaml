# Prometheus rules for monitors without the operator: on hosts, under cephadm and under Rook. Tested by alerts_test.yaml.
# Scrape each cluster as one job. docs/guides/monitoring.md explains the alerts.
groups:
  - name: moncluster-monitors
    rules:
      - alert: MonitorQuorumLost
        expr: max by (job) (moncluster_ready) == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "no monitor of {{ $labels.job }} is in a quorum"}
      - alert: MonitorQuorumAtRisk
        expr: max by (job) (moncluster_quorum_size == floor(moncluster_voters / 2) + 1 and moncluster_quorum_size < moncluster_voters)
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.job }} would lose its quorum if one more monitor failed"}
      - alert: MonitorDown
        expr: moncluster_ready == 0 or (up == 0 and on (job, instance) last_over_time(moncluster_ready[1d]))
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the monitor at {{ $labels.instance }} is out of quorum or does not answer"}
      - alert: MonitorStoreCorrupt
        expr: max by (job) (ceph_health_detail{name="MON_STORE_CORRUPT"}) == 1
        labels: {severity: critical}
        annotations: {summary: "a monitor of {{ $labels.job }} has a corrupt store"}
      - alert: MonitorStoreLowSpace
        expr: moncluster_disk_available_bytes / moncluster_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the disk of the monitor at {{ $labels.instance }} is nearly full"}
      - alert: MonitorBackupTooOld
        expr: moncluster_backup_age_seconds > 2 * (moncluster_backup_interval_seconds > 0)
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "the monitor at {{ $labels.instance }} has had no successful backup for two intervals"}
      - alert: MonitorCertificateExpiring
        expr: moncluster_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "the certificate of the monitor at {{ $labels.instance }} expires within 14 days"}
