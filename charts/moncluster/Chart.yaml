apiVersion: v2
name: moncluster
description: Kubernetes operator for self-healing Ceph monitors
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.29.0-0"
keywords: [ceph, storage, operator]
