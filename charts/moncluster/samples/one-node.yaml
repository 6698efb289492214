# Three monitors that may share a node, to try things on a small cluster. They survive the loss of a pod or a volume, but not the
# loss of that node.
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata:
  name: ceph
spec:
  replicas: 3
  placement:
    antiAffinity: Preferred
