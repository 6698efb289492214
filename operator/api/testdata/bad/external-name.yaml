# expect: spec.externalMembers[0]
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: external-name}
spec:
  replicas: 2
  externalMembers: ["site 3"]
