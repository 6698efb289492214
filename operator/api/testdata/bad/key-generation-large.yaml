# expect: spec.auth.adminKeyGeneration
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: key-generation-large}
spec:
  auth: {adminKeyGeneration: 202701011200}
