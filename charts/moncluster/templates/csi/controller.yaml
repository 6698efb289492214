{{- range $type := (include "moncluster.csi" . | fromJson).own }}
{{- $csi := $.Values.csi }}
{{- $labels := dict "app.kubernetes.io/name" (print "csi-" $type "-controller") | toJson }}
{{- $fsType := ternary (list "--default-fstype=ext4") (list) (eq $type "rbd") }}
{{- /* The RBD driver announces topology, but its nodes report none: with immediate topology no PVC would get a volume. */}}
{{- $sidecars := dict
  "provisioner" (concat $fsType (list "--extra-create-metadata=true" "--immediate-topology=false"))
  "attacher" $fsType
  "resizer" (list "--handle-volume-inuse-error=false")
  "snapshotter" (list "--extra-create-metadata=true")
}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: csi-{{ $type }}-controller
  namespace: {{ $.Values.privilegedNamespace.name }}
  {{- include "moncluster.kept" (list $ "csi") | nindent 2 }}
spec:
  replicas: {{ $csi.controller.replicas }}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "moncluster.csi.pod" (list $ "controller") | nindent 6 }}
      # A volume can leave a dead node only while a controller runs on another one.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {{ $labels }}
      # The containers share a socket that belongs to root.
      securityContext: {runAsUser: 0}
      containers:
        - {{ include "moncluster.csi.plugin" (list $ $type "controller") | indent 10 | trim }}
          securityContext: {allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
        {{- range $name, $arguments := $sidecars }}
        - name: {{ $name }}
          image: {{ get $csi.images $name | quote }}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            {{- range $arguments }}
            - {{ . }}
            {{- end }}
          resources: {{ toJson $csi.controller.resources }}
          securityContext:
            {{- include "moncluster.containerSecurity" $ | nindent 12 }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {medium: Memory}}
        - {name: keys, emptyDir: {medium: Memory}}
        # Naming the key delays the start until the operator has written it. A PVC that fails without it waits five minutes.
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config, items: [{key: config.json, path: config.json}]}}
{{- end }}
