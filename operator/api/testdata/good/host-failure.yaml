apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  hostFailure: {timeout: 2s, fenceOutOfService: true}
