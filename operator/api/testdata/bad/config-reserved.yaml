# expect: remove fsid, addresses, paths, users and mon_http_* from it
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  config: {mon_host: "10.0.0.1"}
