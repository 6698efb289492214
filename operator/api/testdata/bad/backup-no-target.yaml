# expect: set either persistentVolumeClaim or s3
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  backup: {interval: 1h}
