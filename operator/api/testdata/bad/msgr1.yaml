# expect: or set network.msgr1: false
apiVersion: moncluster.io/v1alpha1
kind: MonCluster
metadata: {name: sample}
spec:
  network: {msgr1: true}
  config: {ms_mon_service_mode: secure}
