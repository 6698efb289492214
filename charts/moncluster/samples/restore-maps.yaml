# After a restore, imports the newer OSD maps of one stopped OSD: docs/guides/runbook.md, "Every store is lost".
# The operator does this by itself for the OSDs of a CephStorage.
# It fits osd.0 of the sample ceph.yaml. Adjust both images, and if they differ, the MonCluster's name (ceph), the user and the PVC.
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
  securityContext: {runAsNonRoot: true, runAsUser: 167, runAsGroup: 167, supplementalGroups: [6], seccompProfile: {type: RuntimeDefault}}
  initContainers:
    - name: collect
      image: quay.io/ceph/ceph:v20.2.4  # the OSD's image
      command:
        - sh
        - -ec
        - |
          data=$(dirname /osd/*/whoami)
          if [ -b /dev/osd ]; then
            data=$(mktemp -d)
            ceph-bluestore-tool prime-osd-dir --no-mon-config --dev /dev/osd --path "$data"
            ln -sf /dev/osd "$data/block"
          fi
          ceph-objectstore-tool --no-mon-config --op update-mon-db --data-path "$data" --mon-store-path /maps
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: maps, mountPath: /maps}
        - {name: tmp, mountPath: /tmp}
        - {name: osd, mountPath: /osd}  # for a block volume, replace this line with the next
      # volumeDevices: [{name: osd, devicePath: /dev/osd}]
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
    - {name: osd, persistentVolumeClaim: {claimName: ceph-osd-0}}
    - {name: maps, emptyDir: {}}
    - {name: tmp, emptyDir: {}}
    - name: access
      projected:
        sources:
          - secret: {name: ceph-mon-token}
          - secret: {name: ceph-mon-read-token, items: [{key: ca.crt, path: ca.crt}]}
