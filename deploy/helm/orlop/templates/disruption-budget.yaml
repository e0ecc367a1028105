{{- if gt (int .Values.replicas) 1 -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "orlop.name" . }}
  {{- include "orlop.metadata" . | nindent 2 }}
spec:
  # Counted from the number of members: maxUnavailable would overlook members that have no pod.
  minAvailable: {{ sub .Values.replicas 1 }}
  selector:
    matchLabels: {{- include "orlop.selector" . | nindent 6 }}
{{- end }}
