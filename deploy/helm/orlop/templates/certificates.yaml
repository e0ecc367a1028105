{{- /* A Secret that exists is kept. To issue a certificate again from the same CA, delete its Secret and upgrade. */}}
{{- if and .Values.tls.enabled (not .Values.tls.memberSecret) }}
{{- $name := include "orlop.name" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $hosts := list (printf "*.%s" (include "orlop.domain" .)) $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) "localhost" }}
{{- $addresses := list "127.0.0.1" }}
{{- range .Values.tls.extraNames }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
{{- $data := dict }}
{{- range list "ca" "member" "client" }}
{{- $_ := set $data . (lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s" $name .)).data }}
{{- end }}
{{- if not $data.ca }}
{{- if or $data.member $data.client }}
{{- fail (printf "the Secret %s-ca is missing; restore it, or delete %s-member and %s-client to replace the CA" $name $name $name) }}
{{- end }}
{{- $new := genCA (printf "%s CA" $name) 3650 }}
{{- $_ := set $data "ca" (dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key)) }}
{{- end }}
{{- $ca := buildCustomCert (get $data.ca "tls.crt") (get $data.ca "tls.key") }}
{{- range $role, $subject := dict "member" (list $name $addresses $hosts) "client" (list "root" list list) }}
{{- if not (get $data $role) }}
{{- $new := genSignedCert (index $subject 0) (index $subject 1) (index $subject 2) 3650 $ca }}
{{- $_ := set $data $role (dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (b64enc $ca.Cert)) }}
{{- end }}
{{- end }}
{{- range $role, $files := $data }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-{{ $role }}
  {{- include "orlop.metadata" $ | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep  # like the claims, so that clients still connect after a reinstallation
type: kubernetes.io/tls
data: {{- toYaml $files | nindent 2 }}
{{- end }}
{{- end }}
