# Five monitors that survive two failures, spread over zones, with room for their stores.
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata:
  name: ceph
spec:
  replicas: 5
  storage:
    volumeClaimTemplate:
      storageClassName: local
      resources:
        requests:
          storage: 20Gi
  placement:
    antiAffinity: Required
    topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            moncluster.io/cluster: ceph
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
    limits:
      memory: 2Gi
  healing:
    replaceAfter:
      nodeUnreachable: 5m
      drained: 20m
