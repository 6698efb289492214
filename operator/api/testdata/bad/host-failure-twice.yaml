# expect: mon_host_failure_timeout exclude each other
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  hostFailure: {timeout: 5s}
  config: {mon_host_failure_timeout: "2"}
