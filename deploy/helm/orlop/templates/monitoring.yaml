{{- if .Values.monitoring.enabled }}
{{- $name := include "orlop.name" . }}
{{- $job := .Values.monitoring.job | default (printf "%s/%s" .Release.Namespace $name) }}
{{- /* Each metric is limited to this release's job, so that the rules do not fire for other clusters. */}}
{{- $scoped := printf "${1}{job=\"%s\"}" $job }}
{{- $rules := .Files.Get "files/alerts.yml" | fromYaml }}
{{- range $rules.groups }}{{ range .rules }}
{{- $_ := set . "expr" (regexReplaceAll "\\b((?:etcd|orlop)_[a-z_]+)" .expr $scoped | replace "\"}{" "\", ") }}
{{- $_ := set .annotations "runbook_url" (print ($.Values.monitoring.runbookBaseUrl | default "") .annotations.runbook_url) }}
{{- end }}{{ end -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge (include "orlop.labels" . | fromYaml) .Values.monitoring.labels | toJson }}
spec:
  selector:
    matchLabels: {{- include "orlop.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - {action: replace, targetLabel: job, replacement: "{{ $job }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge (include "orlop.labels" . | fromYaml) .Values.monitoring.labels | toJson }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}
