# A PVC, and a pod that writes a file to it. They need ceph-csi, and ceph.yaml or bare-metal.yaml in the namespace default.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: hello
spec:
  storageClassName: default-ceph-cephfs  # NAMESPACE-CEPHSTORAGE-POOL; default-ceph-rbd gives an RBD image
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: Pod
metadata:
  name: hello
spec:
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    fsGroup: 1000
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: hello
      image: docker.io/library/busybox:1.37
      command: [sh, -ec, "echo Hello, Ceph >> /data/hello; sync /data/hello; exec sleep 365d"]
      resources:
        requests: {cpu: 100m, memory: 16Mi}
      readinessProbe:
        exec: {command: [test, -s, /data/hello]}
        timeoutSeconds: 10
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /data}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: hello}
