{{- $action := include "restore.action" . }}
{{- if ne $action "list" }}
{{- $name := include "restore.name" . }}
{{- $set := include "restore.set" . | fromJson }}
{{- $count := get $set.metadata.annotations "orlop/members" | int }}

{{- $args := list "restore" }}
{{- with .Values.history }}{{ $args = append $args (printf "--history=%v" .) }}{{ end }}
{{- with .Values.revision }}{{ $args = append $args (printf "--revision=%d" (int64 .)) }}{{ end }}
{{- with .Values.time }}
{{- /* A time such as 10m would be another point for each Job. */}}
{{- if not (regexMatch "^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d(\\.\\d+)?(Z|[+-]\\d\\d:\\d\\d)$" .) }}
{{- fail "give time with a date and a zone, such as 2026-01-31T12:00:00Z" }}
{{- end }}
{{- $args = append $args (printf "--time=%s" .) }}
{{- end }}
{{- /* One time for all Jobs, so that the members get the same revision, above that of any earlier restore. */}}
{{- if not (regexMatch "(^| )--(raise-to-time|bump-revision)" (join " " .Values.extraArgs)) }}
{{- $args = append $args (printf "--raise-to-time=@%s" (now | unixEpoch)) }}
{{- end }}
{{- with .Values.users }}{{ $args = append $args (printf "--users=%s" .) }}{{ end }}
{{- $args = concat $args .Values.extraArgs }}

{{- if lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-force-new-cluster" $name) }}
{{- fail (printf "an earlier recovery is unfinished: kubectl delete configmap %s-force-new-cluster" $name) }}
{{- end }}
{{- $claims := list }}{{ $surplus := list }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if regexMatch (printf "^data-%s-\\d$" $name) .metadata.name }}
{{- if .metadata.deletionTimestamp }}
{{- fail (printf "the claim %s is being deleted: delete the Jobs that use it, and wait until it is gone" .metadata.name) }}
{{- else if ge (splitList "-" .metadata.name | last | int) $count }}
{{- $surplus = append $surplus .metadata.name }}
{{- end }}
{{- $claims = append $claims .metadata.name }}
{{- end }}
{{- end }}
{{- with $surplus }}
{{- fail (printf "the claim of a removed member would bring the old cluster's data back at the next scale-up: kubectl delete pvc %s" (join " " .)) }}
{{- end }}

{{- if eq $action "test" }}
{{ include "restore.job" (dict "root" . "set" $set "suffix" "test" "args" (append $args "--data-dir=/var/lib/etcd/data") "flags" "" "member" "") }}
{{- else }}
{{- if $set.spec.replicas }}{{ fail (printf "%s runs. If you have just restored it, you are done: another restore discards every write since. To restore anyway, upgrade its release with --reuse-values --set stopped=true first" $name) }}{{ end }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- if regexMatch (printf "^%s-\\d$" $name) .metadata.name }}
{{- fail (printf "the pod %s still exists: wait until it is gone" .metadata.name) }}
{{- end }}
{{- end }}
{{- $args = append $args "--set-aside" }}
# No member starts while this ConfigMap has its entry: see the StatefulSet.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {app.kubernetes.io/name: orlop-restore, app.kubernetes.io/instance: {{ quote .Release.Name }}}
  annotations: {{- include "restore.hook" 0 | nindent 4 }}
data:
  unfinished: the restore {{ .Release.Name }} has not succeeded, so the members must stay stopped; see Restore in docs/deploy/helm.md
{{- range until $count }}
{{- if not (has (printf "data-%s-%d" $name .) $claims) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{ toJson $set.spec.selector.matchLabels }}
  annotations: {{- include "restore.hook" 0 | nindent 4 }}
spec: {{ toJson (first $set.spec.volumeClaimTemplates).spec }}
{{- end }}
{{- end }}
---
# One hook, so that the Jobs run at the same time.
apiVersion: v1
kind: List
metadata:
  name: {{ .Release.Name }}-jobs
  annotations: {{- include "restore.hook" 1 | nindent 4 }}
items:
  {{- range until $count }}
  - {{ include "restore.job" (dict "root" $ "set" $set "suffix" . "args" $args "member" (printf "%s-%d" $name .)
       "flags" "name|data-dir|wal-dir|initial-cluster|initial-cluster-token|initial-advertise-peer-urls") | indent 4 | trim }}
  {{- end }}
---
# Runs only after every Job has succeeded. It replaces the ConfigMap above, and is then deleted.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    {{- include "restore.hook" 2 | nindent 4 }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- end }}
