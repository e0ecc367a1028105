{{- $name := include "orlop.name" . }}
{{- $members := include "orlop.members" . | fromJson }}
{{- $running := dig "metadata" "annotations" "orlop/members" "0" (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) | int -}}
# Removes members from the cluster before their pods are deleted. If it fails, Helm changes nothing else.
# A rollback runs the hook as it was stored, so it cannot depend on the size at that time.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-remove-members
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback{{ if gt $running (int .Values.replicas) }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 1
  activeDeadlineSeconds: 240
  template: {{- include "orlop.jobTemplate" (list . (concat (list "member" "prune") $members.names)) | nindent 4 }}
{{- if gt (int .Values.replicas) 1 }}
{{- $template := include "orlop.jobTemplate" (list . (concat (list "member" "ensure") $members.peerURLs)) }}
---
# A member that was removed does not join by itself, so this job adds it when the cluster grows again.
# A Job cannot be changed, so its name follows its template.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-add-members-{{ sha256sum $template | trunc 4 }}
  {{- include "orlop.metadata" . | nindent 2 }}
spec:
  backoffLimit: 20
  template: {{- $template | nindent 4 }}
{{- end }}
