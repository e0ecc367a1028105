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
{{- if and (.Values.auth).rootPasswordSecret (not .Values.tls.enabled) }}
{{- fail "auth.rootPasswordSecret needs tls.enabled: with authentication on, members can rejoin only with TLS" }}
{{- end }}
{{- if and .Values.tls.enabled (not (include "orlop.requiresClientCert" .)) (not (.Values.auth).rootPasswordSecret) }}
{{- fail "tls.requireClientCert=false needs auth.rootPasswordSecret, or every client would have full access" }}
{{- end }}
{{- if pick (.Values.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" }}
{{- fail "podLabels cannot set app.kubernetes.io/name, instance or component, which select the members" }}
{{- end }}
{{- if regexMatch "--force-new-cluster|ETCD_FORCE_NEW_CLUSTER" (toJson (list .Values.extraArgs .Values.extraEnv)) }}
{{- fail "extraArgs and extraEnv reach every pod, so --force-new-cluster there would split the cluster; see \"Recover from lost quorum\" in docs/deploy/helm.md" }}
{{- end }}
{{- $container := first (include (print .Template.BasePath "/statefulset.yaml") . | fromYaml).spec.template.spec.containers }}
{{- range $variable := $container.env }}
{{- range $container.args }}
{{- $flag := splitList "=" . | first }}
{{- if and $variable.value (eq $variable.name (trimPrefix "--" $flag | replace "-" "_" | upper | print "ETCD_")) }}
{{- fail (printf "the members would exit, because they get both %s and %s: remove the one in extraEnv or extraArgs, and see values.yaml for the chart's own settings" $variable.name $flag) }}
{{- end }}
{{- end }}
{{- end }}
{{- /* The charts of one release share only .Release. Helm would accept two clusters with the same objects or the same selector. */}}
{{- range list (print "the name " (include "orlop.name" .)) (print "the label app.kubernetes.io/name=" (include "orlop.app" .)) }}
{{- if ne (get $.Release . | default $.Template.BasePath) $.Template.BasePath }}
{{- fail (printf "two clusters of this release have %s: set another nameOverride for the new one, and never for one that runs" .) }}
{{- end }}
{{- $_ := set $.Release . $.Template.BasePath }}
{{- end }}
{{- with dig "data" "unfinished" "" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-restore" (include "orlop.name" .))) }}
{{- if not $.Values.stopped }}{{ fail . }}{{ end }}
{{- end }}
{{- /* The pods restart in an upgrade, and the named one would be forced if the others happened to be down. */}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-force-new-cluster" (include "orlop.name" .)) }}
{{- if not $.Values.stopped }}{{ fail (printf "a recovery from lost quorum is unfinished: kubectl delete configmap %s" .metadata.name) }}{{ end }}
{{- end }}
{{- with include "orlop.running" . | fromJson }}
{{- if ne (get . "orlop/identity") (include "orlop.identity" $) }}
{{- fail (printf "tls.enabled, clusterDomain and clusterToken cannot change on a running cluster, which has %q; pass the values of the installation again, or --reuse-values" (get . "orlop/identity")) }}
{{- end }}
{{- end }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $storage := dig "metadata" "annotations" "orlop/storage" "" . }}
{{- if and (eq .metadata.name (include "orlop.name" $)) (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) (include "orlop.app" $)) }}
{{- /* Kubernetes would refuse this too, but only after the hook has removed members. */}}
{{- if ne $storage (include "orlop.storage" $) }}
{{- fail (printf "storage cannot change while the StatefulSet exists, which has %q; see \"Grow the volumes\" in docs/deploy/helm.md" $storage) }}
{{- end }}
{{- else if and $storage (eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name) (eq (dig "metadata" "annotations" "orlop/chart" "orlop" .) (include "orlop.path" $)) }}
{{- fail (printf "nameOverride and fullnameOverride cannot change: clients would lose the cluster %s and its data" .metadata.name) }}
{{- end }}
{{- end }}
