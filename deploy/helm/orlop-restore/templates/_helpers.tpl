{{/* The StatefulSet's name. */}}
{{- define "restore.name" -}}
{{- if not (hasSuffix "-restore" .Release.Name) }}
{{- fail "name this release after the StatefulSet, with the suffix -restore, such as orlop-restore" }}
{{- end }}
{{- trimSuffix "-restore" .Release.Name }}
{{- end }}

{{/* The StatefulSet, as JSON. */}}
{{- define "restore.set" -}}
{{- $name := include "restore.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if not (dig "metadata" "annotations" "orlop/members" "" $set) }}
{{- fail (printf "found no StatefulSet %s of the orlop chart in the namespace %s: install that chart first. `helm template` cannot render this one" $name .Release.Namespace) }}
{{- end }}
{{- if not (contains "\"--backup-target=" (toJson $set.spec.template.spec.containers)) }}
{{- fail (printf "%s has no backup: set backup.target or backup.existingClaim in its release" $name) }}
{{- end }}
{{- toJson $set }}
{{- end }}

{{- define "restore.action" }}{{ .Values.action | default (empty .Values.history | ternary "list" "restore") }}{{ end }}

{{/* Takes a weight. A hook is never run by a rollback, and replaces the object of the previous run. */}}
{{- define "restore.hook" -}}
helm.sh/hook: pre-install,pre-upgrade
helm.sh/hook-weight: {{ quote . }}
{{- end }}

{{/* A Job that runs `orloputl backup` in a copy of a member's pod. Takes a dictionary:
     root, set   the chart's context and the StatefulSet
     suffix      of the Job's name
     args        the subcommand and its flags
     flags       a pattern for the members' other flags that it gets too
     member      the pod whose claim it mounts; "": an empty scratch volume */}}
{{- define "restore.job" -}}
{{- $labels := dict "app.kubernetes.io/name" "orlop-restore" "app.kubernetes.io/instance" .root.Release.Name
    "app.kubernetes.io/component" (first .args) }}
{{- $pod := deepCopy .set.spec.template.spec }}
{{- $container := omit (first $pod.containers) "ports" "startupProbe" "livenessProbe" "readinessProbe" }}

{{- $args := list (first .args) }}
{{- range $container.args }}
{{- if regexMatch (printf "^--(backup-target|backup-key-file|backup-s3-instance-role|%s)(=|$)" $.flags) . }}
{{- $args = append $args (. | replace "--backup-target=" "--target=" | replace "$(POD_NAME)" $.member) }}
{{- end }}
{{- end }}
{{- $_ := set $container "command" (list "orloputl" "backup") }}
{{- $_ = set $container "args" (concat $args (rest .args)) }}

{{- $data := dict "name" "data" "emptyDir" dict }}
{{- if .member }}
{{- $data = dict "name" "data" "persistentVolumeClaim" (dict "claimName" (printf "data-%s" .member)) }}
{{- end }}
{{- $_ = set $pod "volumes" (append ($pod.volumes | default list) $data) }}
{{- $_ = set $pod "containers" (list $container) }}
{{- $_ = set $pod "restartPolicy" "Never" }}

{{- /* A new volume is created where its first pod runs, so the Jobs spread out as the members do. */}}
{{- $apart := dig "affinity" "podAntiAffinity" dict $pod }}
{{- $terms := concat ($apart.requiredDuringSchedulingIgnoredDuringExecution | default list) ($pod.topologySpreadConstraints | default list) }}
{{- range $apart.preferredDuringSchedulingIgnoredDuringExecution }}{{ $terms = append $terms .podAffinityTerm }}{{ end }}
{{- range $terms }}{{ $_ = set . "labelSelector" (dict "matchLabels" $labels) }}{{ end -}}

apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .root.Release.Name }}-{{ .suffix }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels: {{ toJson $labels }}
  annotations: {{- include "restore.hook" 1 | nindent 4 }}
spec:
  backoffLimit: 0
  # Even a finished pod keeps its claim from being deleted.
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ merge (deepCopy $labels) .set.spec.template.metadata.labels | toJson }}
      annotations: {{ toJson (.set.spec.template.metadata.annotations | default dict) }}
    spec: {{ toJson $pod }}
{{- end }}
