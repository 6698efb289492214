# A whole Ceph cluster on the disks that the chart value localStorage.nodes lists. See docs/guides/tutorial.md.
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata:
  name: ceph
spec:
  replicas: 3
  release: tentacle  # the release of the image below
  storage:
    volumeClaimTemplate:
      storageClassName: moncluster-monitors
  hostFailure:
    fenceOutOfService: true  # lets volumes leave a node that has the taint out-of-service
---
apiVersion: moncluster.io/v1alpha1
kind: CephStorage
metadata:
  name: ceph
spec:
  cluster: ceph
  image: {repository: quay.io/ceph/ceph, tag: v20.2.4}
  osds:
    count: 3  # one for each disk
    size: 10Gi  # at most the size of the smallest disk; each OSD uses its whole disk
    storageClassName: moncluster-disks
    volumeMode: Block
  pools:
    - name: rbd
  filesystem:
    name: cephfs
