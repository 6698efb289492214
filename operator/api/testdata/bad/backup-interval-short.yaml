# expect: backup.interval: choose at least 1m
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  backup: {interval: 10s, persistentVolumeClaim: {claimName: backups}}
