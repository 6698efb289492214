# Tested by testdata/alerts_test.yaml. The operator's metrics describe clusters, and a monitor's describe itself.
# MonQuorumLost uses both, so that it fires as long as either is running.
groups:
  - name: moncluster
    rules:
      - alert: MonQuorumLost
        expr: >-
          (moncluster_cluster_quorum_members < moncluster_cluster_quorum_required)
          or
          (max by (namespace, cluster) (label_replace(moncluster_ready, "cluster", "$1", "moncluster_io_cluster", "(.+)")) == 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.cluster }} has no quorum: nothing that needs a monitor works"
          action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}; docs/guides/runbook.md, 'Quorum lost'"
      - alert: MonQuorumAtRisk
        expr: moncluster_cluster_fault_tolerance == 0 and on (namespace, cluster) moncluster_cluster_quorum_required > 1 and on (namespace, cluster) moncluster_cluster_quorum_members >= moncluster_cluster_quorum_required
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.cluster }} would lose its quorum if one more monitor failed"
          action: "check why members are out: kubectl moncluster status -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: MonStoreInDanger
        expr: moncluster_cluster_store_in_danger == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "a monitor of {{ $labels.namespace }}/{{ $labels.cluster }} is about to lose its store: {{ $labels.reason }}"
          action: "drain and reboot no node: kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: MonMemberDown
        expr: moncluster_cluster_member_in_quorum == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "mon.{{ $labels.member }} of {{ $labels.namespace }}/{{ $labels.cluster }} is out of quorum and was not replaced"
          action: "check the Healing condition: kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: MonHealingStuck
        expr: moncluster_cluster_healing_blocked == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.cluster }} cannot heal: {{ $labels.reason }}"
          action: "kubectl describe moncluster {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: MonOperationStuck
        expr: moncluster_cluster_operation_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.type }} of {{ $labels.namespace }}/{{ $labels.cluster }} takes more than half an hour, in step {{ $labels.step }}"
          action: "kubectl moncluster status -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: MonStoreLowSpace
        expr: moncluster_disk_available_bytes / moncluster_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the volume of {{ $labels.namespace }}/{{ $labels.pod }} is nearly full; the monitor stops at 5 % free"
          action: "increase the size in spec.storage.volumeClaimTemplate"
      - alert: MonClockSkew
        expr: moncluster_cluster_condition{condition="ClockSynchronized", status="False"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the clocks of the monitors of {{ $labels.namespace }}/{{ $labels.cluster }} differ by more than the allowed skew"
          action: "find the skewed monitors, and synchronise their nodes' clocks: kubectl describe moncluster {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: MonCertExpiring
        # The operator renews certificates when a third of their one-year validity is left.
        expr: moncluster_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "the certificate of {{ $labels.namespace }}/{{ $labels.pod }} expires in less than 30 days: the operator will then be unable to probe this monitor"
          action: "check why the operator does not renew it: its log, and whether it may change Secrets in {{ $labels.namespace }}"
      - alert: MonBackupTooOld
        expr: moncluster_cluster_backup_age_seconds > 2 * (moncluster_cluster_backup_interval_seconds > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.cluster }} has had no successful backup for more than two intervals"
          action: "check the BackedUp condition: kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: MonOperatorDown
        expr: absent(moncluster_operator_leader == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "no operator is active: monitors keep running, but nothing heals or scales"
          action: "kubectl get pods -A -l app.kubernetes.io/component=operator"
      - alert: MonOperatorNotSynced
        expr: moncluster_operator_synced == 0 and moncluster_operator_leader == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the active operator cannot watch some objects, and does not reconcile what depends on them"
          action: "look for 'cannot watch' in its log, and check its role and the CRDs"
      - alert: MonOperatorInvalidObject
        expr: moncluster_operator_invalid_object == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the operator cannot decode {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}, and skips it"
          action: "correct the field that its status or the operator's log names"
      - alert: MonOperatorPanics
        expr: increase(moncluster_operator_reconcile_errors_total{error="panic"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the operator fails to reconcile {{ $labels.namespace }}/{{ $labels.cluster }} because of a bug"
          action: "revert the last change of the object, and report the panic in the operator's log"
      - alert: CephStorageUnavailable
        expr: max without (reason, condition, status) (moncluster_storage_condition{condition="Available", status="False"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} blocks I/O: inactive PGs, no active MDS, full or paused"
          action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: CephStorageDegraded
        expr: max without (reason, condition, status) (moncluster_storage_condition{condition="Degraded", status="True"}) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} has a daemon down or PGs that are not clean"
          action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: CephStorageNotUpToDate
        expr: max without (reason, condition, status) (moncluster_storage_condition{condition="UpToDate", status="False"}) == 1
        for: 120m
        labels: {severity: warning}
        annotations:
          summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} does not match its spec"
          action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: CephStorageHealthError
        expr: moncluster_storage_health == 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} reports HEALTH_ERR"
          action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: CephStorageHealthWarning
        expr: moncluster_storage_health == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} reports HEALTH_WARN"
          action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
      - alert: CephStorageNearFull
        expr: moncluster_storage_used_percent >= 75
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} is at least 75 % full"
          action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
