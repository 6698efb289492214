# expect: choose 2s to 20s
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  hostFailure: {timeout: 1s}
