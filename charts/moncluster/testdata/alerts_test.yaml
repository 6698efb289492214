# promtool test rules: each alert fires when it should, and not a minute before.
rule_files: [../files/alerts.yaml]
evaluation_interval: 15s
tests:
  - name: a healthy cluster is silent
    interval: 15s
    input_series:
      - {series: 'moncluster_cluster_quorum_members{namespace="a", cluster="ceph"}', values: '3x200'}
      - {series: 'moncluster_cluster_quorum_required{namespace="a", cluster="ceph"}', values: '2x200'}
      - {series: 'moncluster_cluster_fault_tolerance{namespace="a", cluster="ceph"}', values: '1x200'}
      - {series: 'moncluster_cluster_member_in_quorum{namespace="a", cluster="ceph", member="a"}', values: '1x200'}
      - {series: 'moncluster_ready{namespace="a", moncluster_io_cluster="ceph", pod="ceph-mon-a-0"}', values: '1x200'}
      - {series: 'moncluster_disk_available_bytes{namespace="a", pod="ceph-mon-a-0"}', values: '50x200'}
      - {series: 'moncluster_disk_size_bytes{namespace="a", pod="ceph-mon-a-0"}', values: '100x200'}
      - {series: 'moncluster_operator_leader{pod="operator-1"}', values: '1x200'}
      - {series: 'moncluster_cluster_condition{namespace="a", cluster="ceph", condition="ClockSynchronized", status="True"}', values: '1x200'}
      - {series: 'moncluster_certificate_expiry_timestamp_seconds{namespace="a", pod="ceph-mon-a-0"}', values: '10510000x200'}
    alert_rule_test:
      - {eval_time: 40m, alertname: MonQuorumLost, exp_alerts: []}
      - {eval_time: 40m, alertname: MonQuorumAtRisk, exp_alerts: []}
      - {eval_time: 40m, alertname: MonMemberDown, exp_alerts: []}
      - {eval_time: 40m, alertname: MonHealingStuck, exp_alerts: []}
      - {eval_time: 40m, alertname: MonOperationStuck, exp_alerts: []}
      - {eval_time: 40m, alertname: MonStoreLowSpace, exp_alerts: []}
      - {eval_time: 40m, alertname: MonClockSkew, exp_alerts: []}
      - {eval_time: 40m, alertname: MonCertExpiring, exp_alerts: []}
      - {eval_time: 40m, alertname: MonOperatorDown, exp_alerts: []}
  - name: the PVC of a monitor is deleted
    interval: 15s
    input_series:
      - {series: 'moncluster_cluster_store_in_danger{namespace="a", cluster="ceph", reason="ClaimDeleted"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 45s, alertname: MonStoreInDanger, exp_alerts: []}
      - eval_time: 1m
        alertname: MonStoreInDanger
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: ceph, reason: ClaimDeleted}
            exp_annotations:
              summary: "a monitor of a/ceph is about to lose its store: ClaimDeleted"
              action: "drain and reboot no node: kubectl moncluster doctor -c ceph -n a"
  - name: a quorum is lost, seen by the operator
    interval: 15s
    input_series:
      - {series: 'moncluster_cluster_quorum_members{namespace="a", cluster="ceph"}', values: '3x4 1x40'}
      - {series: 'moncluster_cluster_quorum_required{namespace="a", cluster="ceph"}', values: '2x44'}
    alert_rule_test:
      - {eval_time: 1m30s, alertname: MonQuorumLost, exp_alerts: []}
      - eval_time: 2m
        alertname: MonQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: ceph}
            exp_annotations:
              summary: "a/ceph has no quorum: nothing that needs a monitor works"
              action: "kubectl moncluster doctor -c ceph -n a; docs/guides/runbook.md, 'Quorum lost'"
  - name: a quorum is lost and the operator is dead, seen by the monitor that is left
    interval: 15s
    input_series:
      - {series: 'moncluster_ready{namespace="a", moncluster_io_cluster="ceph", pod="ceph-mon-a-0"}', values: '1x4 0x40'}
      - {series: 'moncluster_ready{namespace="a", moncluster_io_cluster="ceph", pod="ceph-mon-b-0"}', values: '1x4 0x40'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MonQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: ceph}
            exp_annotations:
              summary: "a/ceph has no quorum: nothing that needs a monitor works"
              action: "kubectl moncluster doctor -c ceph -n a; docs/guides/runbook.md, 'Quorum lost'"
      - eval_time: 6m
        alertname: MonOperatorDown
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "no operator is active: monitors keep running, but nothing heals or scales"
              action: "kubectl get pods -A -l app.kubernetes.io/component=operator"
  - name: one of three is out
    interval: 15s
    input_series:
      - {series: 'moncluster_cluster_quorum_members{namespace="a", cluster="ceph"}', values: '2x100'}
      - {series: 'moncluster_cluster_quorum_required{namespace="a", cluster="ceph"}', values: '2x100'}
      - {series: 'moncluster_cluster_fault_tolerance{namespace="a", cluster="ceph"}', values: '0x100'}
      - {series: 'moncluster_cluster_member_in_quorum{namespace="a", cluster="ceph", member="c"}', values: '0x100'}
      - {series: 'moncluster_cluster_healing_blocked{namespace="a", cluster="ceph", reason="NoSpareNode"}', values: '1x100'}
    alert_rule_test:
      - {eval_time: 3m, alertname: MonQuorumLost, exp_alerts: []}
      - {eval_time: 1m, alertname: MonQuorumAtRisk, exp_alerts: []}
      - eval_time: 3m
        alertname: MonQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: ceph}
            exp_annotations:
              summary: "a/ceph would lose its quorum if one more monitor failed"
              action: "check why members are out: kubectl moncluster status -c ceph -n a"
      - {eval_time: 14m, alertname: MonMemberDown, exp_alerts: []}
      - eval_time: 16m
        alertname: MonMemberDown
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, member: c}
            exp_annotations:
              summary: "mon.c of a/ceph is out of quorum and was not replaced"
              action: "check the Healing condition: kubectl moncluster doctor -c ceph -n a"
      - eval_time: 11m
        alertname: MonHealingStuck
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, reason: NoSpareNode}
            exp_annotations:
              summary: "a/ceph cannot heal: NoSpareNode"
              action: "kubectl describe moncluster ceph -n a"
  - name: an operation hangs, a volume fills
    interval: 1m
    input_series:
      - {series: 'moncluster_cluster_operation_seconds{namespace="a", cluster="ceph", type="Replace", step="Sync"}', values: '0+60x60'}
      - {series: 'moncluster_disk_available_bytes{namespace="a", pod="ceph-mon-a-0"}', values: '100-2x49'}
      - {series: 'moncluster_disk_size_bytes{namespace="a", pod="ceph-mon-a-0"}', values: '100x49'}
    alert_rule_test:
      - {eval_time: 30m, alertname: MonOperationStuck, exp_alerts: []}
      - eval_time: 32m
        alertname: MonOperationStuck
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, type: Replace, step: Sync}
            exp_annotations:
              summary: "Replace of a/ceph takes more than half an hour, in step Sync"
              action: "kubectl moncluster status -c ceph -n a"
      - {eval_time: 42m, alertname: MonStoreLowSpace, exp_alerts: []}
      - eval_time: 49m
        alertname: MonStoreLowSpace
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, pod: ceph-mon-a-0}
            exp_annotations:
              summary: "the volume of a/ceph-mon-a-0 is nearly full; the monitor stops at 5 % free"
              action: "increase the size in spec.storage.volumeClaimTemplate"
  - name: clocks differ, and a certificate is not renewed
    interval: 1m
    input_series:
      - {series: 'moncluster_cluster_condition{namespace="a", cluster="ceph", condition="ClockSynchronized", status="False"}', values: '1x20'}
      - {series: 'moncluster_certificate_expiry_timestamp_seconds{namespace="a", pod="ceph-mon-a-0"}', values: '2592300x80'}
    alert_rule_test:
      - {eval_time: 4m, alertname: MonClockSkew, exp_alerts: []}
      - eval_time: 6m
        alertname: MonClockSkew
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, condition: ClockSynchronized, status: "False"}
            exp_annotations:
              summary: "the clocks of the monitors of a/ceph differ by more than the allowed skew"
              action: "find the skewed monitors, and synchronise their nodes' clocks: kubectl describe moncluster ceph -n a"
      - {eval_time: 1h, alertname: MonCertExpiring, exp_alerts: []}
      - eval_time: 70m
        alertname: MonCertExpiring
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, pod: ceph-mon-a-0}
            exp_annotations:
              summary: "the certificate of a/ceph-mon-a-0 expires in less than 30 days: the operator will then be unable to probe this monitor"
              action: "check why the operator does not renew it: its log, and whether it may change Secrets in a"
  - name: backups stop, and a cluster without a schedule is not reported
    interval: 1m
    input_series:
      - {series: 'moncluster_cluster_backup_age_seconds{namespace="a", cluster="ceph"}', values: '0+60x150 0x10'}
      - {series: 'moncluster_cluster_backup_interval_seconds{namespace="a", cluster="ceph"}', values: '3600x160'}
      - {series: 'moncluster_cluster_backup_age_seconds{namespace="a", cluster="manual"}', values: '0+60x160'}
      - {series: 'moncluster_cluster_backup_interval_seconds{namespace="a", cluster="manual"}', values: '0x160'}
    alert_rule_test:
      - {eval_time: 130m, alertname: MonBackupTooOld, exp_alerts: []}
      - eval_time: 140m
        alertname: MonBackupTooOld
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph}
            exp_annotations:
              summary: "a/ceph has had no successful backup for more than two intervals"
              action: "check the BackedUp condition: kubectl moncluster doctor -c ceph -n a"
      - {eval_time: 155m, alertname: MonBackupTooOld, exp_alerts: []}
  - name: a CephStorage has inactive PGs or no active MDS
    interval: 1m
    input_series:
      - {series: 'moncluster_storage_condition{namespace="a", cluster="ceph", storage="s", condition="Available", status="False", reason="Any"}', values: '1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: CephStorageUnavailable, exp_alerts: []}
      - eval_time: 7m
        alertname: CephStorageUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: ceph, storage: s}
            exp_annotations:
              summary: "the CephStorage a/s blocks I/O: inactive PGs, no active MDS, full or paused"
              action: "kubectl moncluster doctor -c ceph -n a"
  - name: a CephStorage has a daemon down or PGs that are not clean
    interval: 1m
    input_series:
      - {series: 'moncluster_storage_condition{namespace="a", cluster="ceph", storage="s", condition="Degraded", status="True", reason="Any"}', values: '1x35'}
    alert_rule_test:
      - {eval_time: 29m, alertname: CephStorageDegraded, exp_alerts: []}
      - eval_time: 32m
        alertname: CephStorageDegraded
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, storage: s}
            exp_annotations:
              summary: "the CephStorage a/s has a daemon down or PGs that are not clean"
              action: "kubectl moncluster doctor -c ceph -n a"
  - name: a CephStorage does not match its spec
    interval: 1m
    input_series:
      - {series: 'moncluster_storage_condition{namespace="a", cluster="ceph", storage="s", condition="UpToDate", status="False", reason="Any"}', values: '1x125'}
    alert_rule_test:
      - {eval_time: 119m, alertname: CephStorageNotUpToDate, exp_alerts: []}
      - eval_time: 122m
        alertname: CephStorageNotUpToDate
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, storage: s}
            exp_annotations:
              summary: "the CephStorage a/s does not match its spec"
              action: "kubectl moncluster doctor -c ceph -n a"
  - name: a CephStorage reports HEALTH_ERR
    interval: 1m
    input_series:
      - {series: 'moncluster_storage_health{namespace="a", cluster="ceph", storage="s"}', values: '2x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: CephStorageHealthError, exp_alerts: []}
      - eval_time: 7m
        alertname: CephStorageHealthError
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: ceph, storage: s}
            exp_annotations:
              summary: "the CephStorage a/s reports HEALTH_ERR"
              action: "kubectl moncluster doctor -c ceph -n a"
  - name: a CephStorage reports HEALTH_WARN
    interval: 1m
    input_series:
      - {series: 'moncluster_storage_health{namespace="a", cluster="ceph", storage="s"}', values: '1x35'}
    alert_rule_test:
      - {eval_time: 29m, alertname: CephStorageHealthWarning, exp_alerts: []}
      - eval_time: 32m
        alertname: CephStorageHealthWarning
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, storage: s}
            exp_annotations:
              summary: "the CephStorage a/s reports HEALTH_WARN"
              action: "kubectl moncluster doctor -c ceph -n a"
  - name: a CephStorage is at least 75 % full
    interval: 1m
    input_series:
      - {series: 'moncluster_storage_used_percent{namespace="a", cluster="ceph", storage="s"}', values: '75x20'}
    alert_rule_test:
      - {eval_time: 14m, alertname: CephStorageNearFull, exp_alerts: []}
      - eval_time: 17m
        alertname: CephStorageNearFull
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, storage: s}
            exp_annotations:
              summary: "the CephStorage a/s is at least 75 % full"
              action: "kubectl moncluster doctor -c ceph -n a"
  - name: the active operator skips objects, and the standby watches nothing
    interval: 1m
    input_series:
      - {series: 'moncluster_operator_leader{pod="active"}', values: '1x10'}
      - {series: 'moncluster_operator_synced{pod="active"}', values: '0x10'}
      - {series: 'moncluster_operator_leader{pod="standby"}', values: '0x10'}
      - {series: 'moncluster_operator_synced{pod="standby"}', values: '0x10'}
      - {series: 'moncluster_operator_invalid_object{kind="MonCluster", namespace="a", name="ceph"}', values: '1x10'}
      - {series: 'moncluster_operator_reconcile_errors_total{namespace="a", cluster="ceph", error="panic"}', values: '1+2x10'}
    alert_rule_test:
      - eval_time: 8m
        alertname: MonOperatorNotSynced
        exp_alerts:
          - exp_labels: {severity: warning, pod: active}
            exp_annotations:
              summary: "the active operator cannot watch some objects, and does not reconcile what depends on them"
              action: "look for 'cannot watch' in its log, and check its role and the CRDs"
      - eval_time: 8m
        alertname: MonOperatorInvalidObject
        exp_alerts:
          - exp_labels: {severity: warning, kind: MonCluster, namespace: a, name: ceph}
            exp_annotations:
              summary: "the operator cannot decode MonCluster a/ceph, and skips it"
              action: "correct the field that its status or the operator's log names"
      - eval_time: 8m
        alertname: MonOperatorPanics
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cluster: ceph, error: panic}
            exp_annotations:
              summary: "the operator fails to reconcile a/ceph because of a bug"
              action: "revert the last change of the object, and report the panic in the operator's log"
