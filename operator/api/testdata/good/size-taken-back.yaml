apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  storage: {volumeClaimTemplate: {resources: {requests: {storage: 100Gi}}}}
---
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  storage: {volumeClaimTemplate: {resources: {requests: {storage: 10Gi}}}}
