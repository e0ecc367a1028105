{{- define "orlop.name" -}}
{{- $name := ternary .Release.Name (printf "%s-orlop" .Release.Name) (contains "orlop" .Release.Name) -}}
{{- if gt (len $name) 45 }}{{ fail "the release name is too long for the names of the pods and jobs; use at most 39 characters" }}{{ end -}}
{{- $name -}}
{{- end }}

{{- define "orlop.labels" -}}
app.kubernetes.io/name: orlop
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "orlop.selector" -}}
{{ include "orlop.labels" . }}
app.kubernetes.io/component: member
{{- end }}

{{- define "orlop.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "orlop.labels" . | nindent 2 }}
{{- end }}

{{- define "orlop.scheme" }}{{ ternary "https" "http" .Values.tls.enabled }}{{ end }}

{{/* A member's host name is POD.DOMAIN. */}}
{{- define "orlop.domain" }}{{ include "orlop.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}{{ end }}

{{- define "orlop.endpoint" -}}
{{ include "orlop.scheme" . }}://{{ include "orlop.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:2379
{{- end }}

{{/* A JSON object with the lists `names`, `peerURLs`, `clientURLs` and `initial` (NAME=PEER-URL). */}}
{{- define "orlop.members" -}}
{{- $names := list }}{{ $peers := list }}{{ $clients := list }}{{ $initial := list }}
{{- range until (int .Values.replicas) }}
{{- $name := printf "%s-%d" (include "orlop.name" $) . }}
{{- $host := printf "%s://%s.%s" (include "orlop.scheme" $) $name (include "orlop.domain" $) }}
{{- $names = append $names $name }}
{{- $peers = append $peers (printf "%s:2380" $host) }}
{{- $clients = append $clients (printf "%s:2379" $host) }}
{{- $initial = append $initial (printf "%s=%s:2380" $name $host) }}
{{- end }}
{{- dict "names" $names "peerURLs" $peers "clientURLs" $clients "initial" $initial | toJson }}
{{- end }}

{{- define "orlop.clientSecret" }}{{ .Values.tls.clientSecret | default (printf "%s-client" (include "orlop.name" .)) }}{{ end }}

{{- define "orlop.backupTarget" }}{{ if .Values.backup.existingClaim }}file:///backup{{ else }}{{ .Values.backup.target }}{{ end }}{{ end }}

{{/* What the pods of members and jobs have in common. */}}
{{- define "orlop.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false {{- /* a Service named etcd would set ETCD_* variables */}}
securityContext: {{ toJson .Values.podSecurityContext }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "orlop.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Lets orlopctl and etcdctl run in a container without flags. */}}
{{- define "orlop.clientEnv" -}}
{{- if .Values.tls.enabled }}
- {name: ETCDCTL_CACERT, value: /etc/orlop/client/ca.crt}
- {name: ETCDCTL_CERT, value: /etc/orlop/client/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/orlop/client/tls.key}
{{- end }}
{{- end }}

{{/* The pod template of a Job that runs orlopctl. Takes a list: the chart's context and the arguments. */}}
{{- define "orlop.jobTemplate" -}}
{{- $root := first . -}}
metadata:
  labels: {{- include "orlop.labels" $root | nindent 4 }}
spec:
  {{- include "orlop.pod" $root | nindent 2 }}
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
    - name: orlopctl
      {{- include "orlop.container" $root | nindent 6 }}
      command: [orlopctl, --command-timeout=60s, --dial-timeout=10s]
      args: {{ last . | toJson }}
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {memory: 64Mi}
      env:
        - name: ETCDCTL_ENDPOINTS
          value: {{ (include "orlop.members" $root | fromJson).clientURLs | join "," }}
        {{- include "orlop.clientEnv" $root | indent 8 }}
  {{- if $root.Values.tls.enabled }}
      volumeMounts:
        - {name: client, mountPath: /etc/orlop/client, readOnly: true}
  volumes:
    - name: client
      secret: {secretName: {{ include "orlop.clientSecret" $root | quote }}, defaultMode: 288}
  {{- end }}
{{- end }}

{{- define "orlop.token" }}{{ .Values.clusterToken | default (printf "%s/%s" .Release.Namespace (include "orlop.name" .)) }}{{ end }}

{{/* The settings that the members must never disagree about. */}}
{{- define "orlop.identity" -}}
tls.enabled={{ .Values.tls.enabled }} clusterDomain={{ .Values.clusterDomain }} clusterToken={{ include "orlop.token" . }}
{{- end }}

{{- define "orlop.storage" }}storage.size={{ .Values.storage.size }} storage.className={{ .Values.storage.className }}{{ end }}

{{- /* The value if it is set, else what the running release has, else whether this is an installation. */}}
{{- define "orlop.compactsAtQuota" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "orlop.name" .) -}}
{{- if kindIs "bool" .Values.autoCompactionAtQuota -}}
{{- .Values.autoCompactionAtQuota -}}
{{- else if $running -}}
{{- dig "metadata" "annotations" "orlop/auto-compaction-at-quota" "false" $running -}}
{{- else -}}
{{- .Release.IsInstall -}}
{{- end -}}
{{- end }}
