{{- /* Refuses values that contradict each other or the running cluster. */}}
{{- with .Values.backup }}
{{- if and .target .existingClaim }}{{ fail "set backup.target or backup.existingClaim, not both" }}{{ end }}
{{- if and (or .autoRestore .keySecret .credentialsSecret) (not (or .target .existingClaim)) }}
{{- fail "backup.autoRestore, keySecret and credentialsSecret need backup.target or backup.existingClaim" }}
{{- end }}
{{- end }}
{{- if ne (empty .Values.tls.memberSecret) (empty .Values.tls.clientSecret) }}
{{- fail "set both tls.memberSecret and tls.clientSecret, or neither" }}
{{- end }}
{{- if and .Values.tls.memberSecret (not .Values.tls.enabled) }}{{ fail "tls.memberSecret needs tls.enabled" }}{{ end }}
{{- if regexMatch "--force-new-cluster|ETCD_FORCE_NEW_CLUSTER" (toJson (list .Values.extraArgs .Values.extraEnv)) }}
{{- fail "extraArgs and extraEnv reach every pod, so --force-new-cluster there would split the cluster; see \"Recover from lost quorum\" in docs/deploy/helm.md" }}
{{- end }}
{{- with dig "data" "unfinished" "" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-restore" (include "orlop.name" .))) }}
{{- if not $.Values.stopped }}{{ fail . }}{{ end }}
{{- end }}
{{- /* The pods restart in an upgrade, and the named one would be forced if the others happened to be down. */}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-force-new-cluster" (include "orlop.name" .)) }}
{{- if not $.Values.stopped }}{{ fail (printf "a recovery from lost quorum is unfinished: kubectl delete configmap %s" .metadata.name) }}{{ end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "orlop.name" .) }}
{{- if ne (dig "metadata" "annotations" "orlop/identity" "" .) (include "orlop.identity" $) }}
{{- fail (printf "tls.enabled, clusterDomain and clusterToken cannot change on a running cluster, which has %q; pass the values of the installation again, or --reuse-values" (dig "metadata" "annotations" "orlop/identity" "" .)) }}
{{- end }}
{{- /* Kubernetes would refuse this too, but only after the hook has removed members. */}}
{{- $storage := dig "metadata" "annotations" "orlop/storage" (include "orlop.storage" $) . }}
{{- if ne $storage (include "orlop.storage" $) }}
{{- fail (printf "storage cannot change on a running cluster, which has %q" $storage) }}
{{- end }}
{{- end }}
