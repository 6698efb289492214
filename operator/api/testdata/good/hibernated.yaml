apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  hibernate: true
