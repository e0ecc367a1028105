{{- if (.Values.networkPolicy).enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "orlop.name" . }}
  {{- include "orlop.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "orlop.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 2380}]
      from: [{podSelector: {matchLabels: {{ include "orlop.selector" . | fromYaml | toJson }}}}]
    # The members and the chart's Jobs.
    - ports: [{port: 2379}, {port: 2381}]
      from: [{podSelector: {matchLabels: {{ include "orlop.labels" . | fromYaml | toJson }}}}]
    {{- /* A rule with an empty list would admit everyone. */}}
    {{- with dig "clients" (list (dict "podSelector" dict)) .Values.networkPolicy }}
    - ports: [{port: 2379}]
      from: {{ toJson . }}
    {{- end }}
    {{- with dig "metrics" (list (dict "namespaceSelector" dict)) .Values.networkPolicy }}
    - ports: [{port: 2381}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
