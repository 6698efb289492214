# expect: remove config.mon_release
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  release: reef
  config: {mon_release: reef}
