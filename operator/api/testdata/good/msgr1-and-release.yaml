apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  release: reef
  network: {msgr1: true}
  auth: {adminKeyGeneration: 2}
