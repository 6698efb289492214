apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  replicas: 4
  externalMembers: [tiebreaker]
