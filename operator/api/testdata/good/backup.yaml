apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: backup}
spec:
  backup:
    interval: 30m
    retention: {keepLast: 3}
    s3: {url: "s3://ceph/mon", configSecretRef: {name: s3}}
    encryptionKeySecretRef: {name: backup-key}
