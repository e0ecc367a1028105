{{- $name := include "orlop.name" . }}
{{- $scheme := include "orlop.scheme" . }}
{{- $domain := include "orlop.domain" . }}
{{- $backup := .Values.backup -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations:
    {{- include "orlop.state" . | nindent 4 }}
    orlop/chart: {{ include "orlop.path" . | quote }}
    orlop/stopped: {{ quote .Values.stopped }}
spec:
  replicas: {{ if .Values.stopped }}0{{ else }}{{ .Values.replicas }}{{ end }}
  serviceName: {{ $name }}-peers
  # No member is ready before a quorum runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "orlop.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "orlop.selector" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "orlop.pod" . | nindent 6 }}
      {{- include "orlop.placement" . | nindent 6 }}
      containers:
        - name: orlop
          {{- include "orlop.container" . | nindent 10 }}
          command: [orlop]
          args:
            - --auto-join
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls={{ $scheme }}://$(POD_NAME).{{ $domain }}:2379
            - --initial-advertise-peer-urls={{ $scheme }}://$(POD_NAME).{{ $domain }}:2380
            {{- /* All members are listed, so that the first three cannot form an empty cluster while later ones have data. */}}
            - --initial-cluster={{ (include "orlop.members" . | fromJson).initial | join "," }}
            - {{ printf "--initial-cluster-token=%s" (include "orlop.token" .) | quote }}
            - --auto-compaction-retention={{ .Values.autoCompactionRetention }}
            {{- if .Values.tls.enabled }}
            - --cert-file=/etc/orlop/member/tls.crt
            - --key-file=/etc/orlop/member/tls.key
            {{- if include "orlop.requiresClientCert" . }}
            - --trusted-ca-file=/etc/orlop/member/ca.crt
            - --client-cert-auth
            {{- end }}
            - --peer-cert-file=/etc/orlop/member/tls.crt
            - --peer-key-file=/etc/orlop/member/tls.key
            - --peer-trusted-ca-file=/etc/orlop/member/ca.crt
            - --peer-client-cert-auth
            # Pod addresses change, so a peer is recognised by the name in its certificate. Client certificates lack it.
            - --peer-skip-client-san-verification
            - --peer-cert-allowed-hostname={{ $name }}-0.{{ $domain }}
            {{- end }}
            {{- with include "orlop.backupTarget" . }}
            - {{ printf "--backup-target=%s" . | quote }}
            - --backup-retention={{ $backup.retention }}
            {{- end }}
            {{- if $backup.keySecret }}
            - --backup-key-file=/etc/orlop/backup/backup.key
            {{- end }}
            {{- if $backup.autoRestore }}
            - --auto-restore
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # The member and `orlopctl doctor` then give their advice as kubectl commands.
            - {name: ORLOP_CHART_NAMESPACE, value: {{ quote .Release.Namespace }}}
            # For images without `orlopctl recover`: name the survivor in this ConfigMap, empty the other pods' claims, and
            # restart it. When all are ready, delete the ConfigMap and restart it again.
            # Not a value, because a rollback would bring it back.
            - name: ETCD_FORCE_NEW_CLUSTER_ON
              valueFrom: {configMapKeyRef: {name: {{ $name }}-force-new-cluster, key: pod, optional: true}}
            # The chart orlop-restore keeps a message here until it has succeeded. orlop prints the invalid value, and exits.
            - name: ETCD_INITIAL_CLUSTER_STATE
              valueFrom: {configMapKeyRef: {name: {{ $name }}-restore, key: unfinished, optional: true}}
            {{- if eq (include "orlop.compactsAtQuota" .) "true" }}
            # Not a flag, because an image of an older release would refuse it.
            - {name: ETCD_AUTO_COMPACTION_AT_QUOTA, value: "true"}
            {{- end }}
            - name: ETCDCTL_ENDPOINTS
              value: {{ $scheme }}://$(POD_NAME).{{ $domain }}:2379
            {{- include "orlop.clientEnv" . | indent 12 }}
            # For `orlopctl restore --backup-target`: the root file system is read-only.
            - {name: TMPDIR, value: /var/lib/etcd}
            # For `orlopctl recover`, which talks to the peer ports.
            - name: ORLOPCTL_PEER_URLS
              value: {{ $scheme }}://$(POD_NAME).{{ $domain }}:2380
            {{- if .Values.tls.enabled }}
            - {name: ORLOPCTL_PEER_CACERT, value: /etc/orlop/member/ca.crt}
            - {name: ORLOPCTL_PEER_CERT, value: /etc/orlop/member/tls.crt}
            - {name: ORLOPCTL_PEER_KEY, value: /etc/orlop/member/tls.key}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          envFrom:
            {{- with $backup.credentialsSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
            {{- range .Values.extraEnvFrom }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            # DNS caches keep the old address of a restarted pod. Without `peers`, a rollout would go on while it reaches only the leader.
            httpGet: {path: "/readyz?peers", port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            {{- if .Values.tls.enabled }}
            - {name: member, mountPath: /etc/orlop/member, readOnly: true}
            - {name: client, mountPath: /etc/orlop/client, readOnly: true}
            {{- end }}
            {{- if $backup.keySecret }}
            - {name: backup-key, mountPath: /etc/orlop/backup, readOnly: true}
            {{- end }}
            {{- if $backup.existingClaim }}
            - {name: backup, mountPath: /backup}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- if .Values.tls.enabled }}
        - name: member
          secret: {secretName: {{ .Values.tls.memberSecret | default (printf "%s-member" $name) | quote }}, defaultMode: 288}
        - name: client
          secret: {secretName: {{ include "orlop.clientSecret" . | quote }}, defaultMode: 288}
        {{- end }}
        {{- with $backup.keySecret }}
        - name: backup-key
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- with $backup.existingClaim }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  # Claims are never deleted automatically: with whenScaled=Delete, scaling to 0 would destroy all data.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ include "orlop.storageSize" . }}}
