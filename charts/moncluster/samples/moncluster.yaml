# Three monitors, each on its own node, on the default storage class. With fewer than three schedulable nodes it never
# becomes Ready: see one-node.yaml.
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata:
  name: ceph
spec:
  replicas: 3
