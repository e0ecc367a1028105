{{- if .Values.scaleGuard }}
{{- $name := include "orlop.name" . }}
{{- $policy := printf "%s.%s.scale-guard" $name .Release.Namespace -}}
# Pods that are scaled away still count towards the quorum. Scaling to 0 only stops the cluster, and is allowed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{- include "orlop.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ $name }}]
  validations:
    - expression: >-
        !has(object.spec.replicas) || object.spec.replicas == 0 || object.spec.replicas ==
        (object.kind == 'Scale' ? {{ .Values.replicas }} : int(object.metadata.annotations['orlop/members']))
      message: >-
        scaling the pods alone does not change the cluster's membership, and can cost the quorum;
        use {{ include "orlop.set" . }}replicas=N
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{- include "orlop.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
