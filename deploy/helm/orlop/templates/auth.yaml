{{- if and (.Values.auth).rootPasswordSecret (not .Values.stopped) }}
{{- $pod := include "orlop.jobTemplate" (list . (list "auth" "ensure")) -}}
# Waits for the members, so it cannot be a hook. Its name makes it run again at each upgrade.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "orlop.name" . }}-auth-{{ print .Release.Revision $pod | sha256sum | trunc 8 }}
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations:
    argocd.argoproj.io/sync-options: Force=true,Replace=true
spec:
  backoffLimit: 20
  template: {{- $pod | nindent 4 }}
{{- end }}
