# A whole Ceph cluster on three nodes: monitors, managers, OSDs, a pool for RBD, and a CephFS. See docs/guides/storage.md.
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata:
  name: ceph
spec:
  replicas: 3
  release: tentacle  # the release of the image below
---
apiVersion: moncluster.io/v1alpha1
kind: CephStorage
metadata:
  name: ceph
spec:
  cluster: ceph
  image: {repository: quay.io/ceph/ceph, tag: v20.2.4}
  osds:
    count: 3
    size: 10Gi
    volumeMode: Filesystem  # works with any StorageClass; use Block in production
  pools:
    - name: rbd
  filesystem:
    name: cephfs
