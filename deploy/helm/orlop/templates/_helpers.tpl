{{/* `helm upgrade --reuse-values` keeps the defaults of the chart that was installed. So a value that a later version added
     may be missing, with its parent, and the templates repeat its default. */}}

{{- define "orlop.app" }}{{ .Values.nameOverride | default "orlop" }}{{ end }}

{{- define "orlop.name" -}}
{{- $app := include "orlop.app" . -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name)) -}}
{{- if gt (len $name) 45 }}{{ fail (printf "the name %s is too long for the pods and jobs; set a fullnameOverride of at most 45 characters" $name) }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* Where a parent chart has this chart's values, such as orlop or shop.cache. Without a parent, the chart's name. */}}
{{- define "orlop.path" -}}
{{ regexReplaceAll "^[^/]+/charts/" (dir .Template.BasePath) "" | replace "/charts/" "." }}
{{- end }}

{{/* For messages: the command that changes a value, up to the value's name. */}}
{{- define "orlop.set" -}}
helm -n {{ .Release.Namespace }} upgrade {{ .Release.Name }} CHART --reuse-values --set {{ if contains "/charts/" .Template.BasePath }}{{ include "orlop.path" . }}.{{ end }}
{{- end }}

{{/* Empty under `helm template`, which cannot look up objects, and whose users run no rollback or upgrade hooks. */}}
{{- define "orlop.online" }}{{ if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}true{{ end }}{{ end }}

{{/* The settings that an upgrade must know, as annotations. */}}
{{- define "orlop.state" -}}
orlop/members: {{ quote .Values.replicas }}
orlop/identity: {{ include "orlop.identity" . | quote }}
orlop/auto-compaction-at-quota: {{ include "orlop.compactsAtQuota" . | quote }}
orlop/spread: {{ include "orlop.spreads" . | quote }}
orlop/storage: {{ include "orlop.storage" . | quote }}
{{- end }}

{{/* The running release's orlop.state as JSON; {} if there is none. The headless Service has a copy, because the StatefulSet
     must be deleted to change its claim template. */}}
{{- define "orlop.running" -}}
{{- $name := include "orlop.name" . -}}
{{- $holder := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default (lookup "v1" "Service" .Release.Namespace (printf "%s-peers" $name)) -}}
{{- pick (dig "metadata" "annotations" dict $holder) "orlop/members" "orlop/identity" "orlop/auto-compaction-at-quota" "orlop/spread" "orlop/storage" | toJson -}}
{{- end }}

{{- define "orlop.labels" -}}
app.kubernetes.io/name: {{ include "orlop.app" . | quote }}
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
priorityClassName: {{ quote .Values.priorityClassName }}
serviceAccountName: {{ quote .Values.serviceAccountName }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "orlop.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "orlop.requiresClientCert" }}{{ if and .Values.tls.enabled (dig "requireClientCert" true .Values.tls) }}true{{ end }}{{ end }}

{{/* Lets orlopctl and etcdctl run in a container without flags. */}}
{{- define "orlop.clientEnv" -}}
{{- with (.Values.auth).rootPasswordSecret }}
- name: ORLOPCTL_ROOT_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: {{ $.Values.auth.rootPasswordKey | default "password" | quote }}}}
{{- end }}
{{- if .Values.tls.enabled }}
- {name: ETCDCTL_CACERT, value: /etc/orlop/client/ca.crt}
{{- if include "orlop.requiresClientCert" . }}
- {name: ETCDCTL_CERT, value: /etc/orlop/client/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/orlop/client/tls.key}
{{- else }}
{{- /* One variable, so that --user replaces the password too. */}}
- {name: ETCDCTL_USER, value: "root:$(ORLOPCTL_ROOT_PASSWORD)"}
{{- end }}
{{- end }}
{{- end }}

{{/* The pod template of a Job that runs orlopctl. Takes a list: the chart's context and the arguments. */}}
{{- define "orlop.jobTemplate" -}}
{{- $root := first . -}}
metadata:
  labels: {{ merge (include "orlop.labels" $root | fromYaml) ($root.Values.podLabels | default dict) | toJson }}
  annotations: {{ $root.Values.jobAnnotations | default dict | toJson }}
spec:
  {{- include "orlop.pod" $root | nindent 2 }}
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
    - name: orlopctl
      {{- include "orlop.container" $root | nindent 6 }}
      command: [orlopctl, --command-timeout=60s, --dial-timeout=10s]
      args: {{ index . 1 | toJson }}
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

{{/* The value if it is set, else what the running release has. A claim template cannot change, so `helm template`, which
     cannot tell a new release from an old one, keeps the default of the first chart. */}}
{{- define "orlop.storageSize" -}}
{{- $running := get (include "orlop.running" . | fromJson) "orlop/storage" | splitList " " | first | trimPrefix "storage.size=" -}}
{{- .Values.storage.size | default $running | default (include "orlop.online" . | empty | ternary "8Gi" "16Gi") -}}
{{- end }}

{{- define "orlop.storage" }}storage.size={{ include "orlop.storageSize" . }} storage.className={{ .Values.storage.className }}{{ end }}

{{- /* The value if it is set, else what the running release has, else whether this is an installation. */}}
{{- define "orlop.compactsAtQuota" -}}
{{- $running := include "orlop.running" . | fromJson -}}
{{- if kindIs "bool" .Values.autoCompactionAtQuota -}}
{{- .Values.autoCompactionAtQuota -}}
{{- else if $running -}}
{{- dig "orlop/auto-compaction-at-quota" "false" $running -}}
{{- else -}}
{{- .Release.IsInstall -}}
{{- end -}}
{{- end }}

{{/* Whether one or two nodes take ordinary pods. Kubernetes' own taints pass. Listing nodes needs cluster-wide permissions, as scaleGuard does. */}}
{{- define "orlop.hasFewNodes" -}}
{{- $count := 0 -}}
{{- if .Values.scaleGuard -}}
{{- range (lookup "v1" "Node" "" "").items -}}
{{- $takes := true -}}
{{- range dig "spec" "taints" list . -}}
{{- if and (ne .effect "PreferNoSchedule") (not (hasPrefix "node.kubernetes.io/" .key)) }}{{ $takes = false }}{{ end -}}
{{- end -}}
{{- if $takes }}{{ $count = add1 $count }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if and (gt $count 0) (lt $count 3) }}true{{ end -}}
{{- end }}

{{/* Whether the scheduler must spread the members. A member cannot leave the node of its local volume, so that rule would
     keep it from restarting if it shares the node and another has no member. So it is decided once, before any volume
     exists, and not while there are too few nodes. The result is "evenly" or "false". It is "true" for a release that was
     installed with a looser rule, whose members may stand where the even rule would not let them restart. */}}
{{- define "orlop.spreads" -}}
{{- $running := include "orlop.running" . | fromJson -}}
{{- if $running -}}
{{- dig "orlop/spread" "false" $running -}}
{{- else -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" (include "orlop.name" .)) -}}
{{- ternary "evenly" "false" (and .Release.IsInstall (not $claim) (not (include "orlop.hasFewNodes" .))) -}}
{{- end -}}
{{- end }}

{{/* Adds the members' selector to what the values say about their placement. */}}
{{- define "orlop.placement" -}}
{{- $members := dict "labelSelector" (dict "matchLabels" (include "orlop.selector" . | fromYaml)) -}}
{{- $term := merge (dict "topologyKey" "kubernetes.io/hostname") $members -}}
{{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) -}}
{{- if eq .Values.antiAffinity "required" }}{{ $apart = dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) }}{{ end -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- $_ := set $affinity "podAntiAffinity" ($affinity.podAntiAffinity | default $apart) -}}
{{- $spread := deepCopy (.Values.topologySpreadConstraints | default list) -}}
{{- $byNode := false -}}
{{- range $spread }}{{ if eq .topologyKey "kubernetes.io/hostname" }}{{ $byNode = true }}{{ end }}{{ end -}}
{{- $how := include "orlop.spreads" . -}}
{{- if and (not $byNode) (ne $how "false") -}}
{{- /* maxSkew limits the difference between two nodes, so only 1 rules out a quorum on one node of three. */ -}}
{{- $skew := ternary 1 (max 1 (div (sub .Values.replicas 1) 2)) (eq $how "evenly") -}}
{{- $spread = append $spread (dict "maxSkew" $skew "topologyKey" "kubernetes.io/hostname" "whenUnsatisfiable" "DoNotSchedule" "nodeTaintsPolicy" "Honor") -}}
{{- end -}}
{{- range $spread }}{{ $_ := set . "labelSelector" (.labelSelector | default $members.labelSelector) }}{{ end -}}
affinity: {{ toJson $affinity }}
topologySpreadConstraints: {{ toJson $spread }}
{{- end }}
