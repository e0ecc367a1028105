{{- $name := include "orlop.name" . }}
{{- $members := include "orlop.members" . | fromJson }}
{{- $running := get (include "orlop.running" . | fromJson) "orlop/members" | int }}
{{- $online := include "orlop.online" . }}
{{- if $online }}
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
{{- if and $running (le $running (int .Values.replicas)) }}
---
# Helm deletes an object that has a hook's name. So this hook, which runs no pod, deletes the Job above, which would go
# on after an interrupted scale-down or rollback, and remove members that this upgrade keeps.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-remove-members
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  completions: 0
  template: {{- include "orlop.jobTemplate" (list . (list "version")) | nindent 4 }}
{{- end }}
---
# In the same way, this hook deletes the Job below, finished or not. That Job then adds no member while members are
# being removed, and every upgrade and rollback creates it again.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-add-members
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback{{ if $running }},pre-upgrade{{ end }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  completions: 0
  template: {{- include "orlop.jobTemplate" (list . (list "version")) | nindent 4 }}
{{- end }}
{{- if and (gt (int .Values.replicas) 1) (not .Values.stopped) }}
{{- $pod := include "orlop.jobTemplate" (list . (concat (list "member" "ensure") $members.peerURLs)) }}
---
# A member that was removed does not join by itself, so this job adds it when the cluster grows again.
# It waits for pods, so it cannot be a hook. A Job cannot change, so without the hook above, its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-add-members{{ if not $online }}-{{ sha256sum $pod | trunc 5 }}{{ end }}
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations:
    argocd.argoproj.io/sync-options: Force=true,Replace=true
spec:
  backoffLimit: 20
  template: {{- $pod | nindent 4 }}
{{- end }}
