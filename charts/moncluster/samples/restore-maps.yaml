# After a restore, imports the newer OSD maps of one stopped OSD: docs/guides/runbook.md, "Every store is lost".
# Adjust the MonCluster's name (ceph), both images, the user, and the OSD's volume and data path.
apiVersion: v1
kind: Pod
metadata:
  name: restore-maps
  labels:  # the monitors' NetworkPolicy admits these
    moncluster.io/cluster: ceph
    app.kubernetes.io/component: backup
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {runAsNonRoot: true, runAsUser: 167, runAsGroup: 167, seccompProfile: {type: RuntimeDefault}}
  initContainers:
    - name: collect
      image: quay.io/ceph/ceph:v18  # the OSD's image
      command: [ceph-objectstore-tool, --no-mon-config, --op, update-mon-db, --data-path, /osd/osd.0, --mon-store-path, /maps]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: osd, mountPath: /osd}
        - {name: maps, mountPath: /maps}
  containers:
    - name: import
      image: localhost/moncluster  # status.version.target of the MonCluster
      command: [mon, restore-maps, /maps, --token-file=/access/token, --ca-file=/access/ca.crt]
      env:
        - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: MON_URL, value: "https://ceph-mons.$(NAMESPACE).svc:7480"}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: maps, mountPath: /maps}
        - {name: access, mountPath: /access}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - {name: osd, persistentVolumeClaim: {claimName: osd-0}}
    - {name: maps, emptyDir: {}}
    - {name: tmp, emptyDir: {}}
    - name: access
      projected:
        sources:
          - secret: {name: ceph-mon-token}
          - secret: {name: ceph-mon-read-token, items: [{key: ca.crt, path: ca.crt}]}
