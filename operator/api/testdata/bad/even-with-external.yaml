# expect: an even number of monitors survives no more failures than one monitor fewer
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  replicas: 2
  externalMembers: [east, west]
