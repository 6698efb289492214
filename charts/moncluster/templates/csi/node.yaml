{{- range $type := (include "moncluster.csi" . | fromJson).own }}
{{- $csi := $.Values.csi }}
{{- /* Without the chart's version, so that an upgrade restarts a plugin only if it changes. */}}
{{- $labels := dict "app.kubernetes.io/name" (print "csi-" $type "-node") | toJson }}
{{- $directory := print $csi.kubeletDir "/plugins/" $type ".csi.ceph.com" }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: csi-{{ $type }}-node
  namespace: {{ $.Values.privilegedNamespace.name }}
  {{- include "moncluster.kept" (list $ "csi") | nindent 2 }}
spec:
  selector:
    matchLabels: {{ $labels }}
  updateStrategy: {type: {{ $csi.node.updateStrategy }}}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "moncluster.csi.pod" (list $ "node") | nindent 6 }}
      # A kernel mount keeps using the network namespace in which it was made, also after this pod has ended.
      hostNetwork: true
      # ceph-fuse reads the groups of a calling process from /proc. Without them, a pod's fsGroup grants no access.
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      securityContext: {runAsUser: 0}
      containers:
        - {{ include "moncluster.csi.plugin" (list $ $type "node") | indent 10 | trim }}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
            - {name: plugins, mountPath: "{{ $csi.kubeletDir }}/plugins", mountPropagation: Bidirectional}
            - {name: pods, mountPath: "{{ $csi.kubeletDir }}/pods", mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
            - {name: sys, mountPath: /sys}
            - {name: run-mount, mountPath: /run/mount}
            - {name: modules, mountPath: /lib/modules, readOnly: true}
            {{- if $csi.node.seLinux }}
            - {name: selinux, mountPath: /etc/selinux, readOnly: true}
            {{- end }}
            {{- if eq $type "cephfs" }}
            - {name: mountinfo, mountPath: /csi/mountinfo}
            {{- end }}
        - name: registrar
          image: {{ $csi.images.registrar | quote }}
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path={{ $directory }}/csi.sock
          resources: {{ toJson $csi.node.resources }}
          # Under SELinux only a privileged container may use the socket of another one.
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - {name: socket, hostPath: {path: "{{ $directory }}", type: DirectoryOrCreate}}
        - {name: keys, emptyDir: {medium: Memory}}
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config}}
        - {name: registration, hostPath: {path: "{{ $csi.kubeletDir }}/plugins_registry", type: Directory}}
        - {name: plugins, hostPath: {path: "{{ $csi.kubeletDir }}/plugins", type: Directory}}
        - {name: pods, hostPath: {path: "{{ $csi.kubeletDir }}/pods", type: Directory}}
        - {name: dev, hostPath: {path: /dev}}
        - {name: sys, hostPath: {path: /sys}}
        - {name: run-mount, hostPath: {path: /run/mount}}
        - {name: modules, hostPath: {path: /lib/modules}}
        {{- if $csi.node.seLinux }}
        - {name: selinux, hostPath: {path: /etc/selinux}}
        {{- end }}
        {{- if eq $type "cephfs" }}
        - {name: mountinfo, hostPath: {path: "{{ $directory }}/mountinfo", type: DirectoryOrCreate}}
        {{- end }}
{{- end }}
