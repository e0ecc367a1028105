{{- if eq (include "restore.action" .) "list" }}
{{- if or .Values.time .Values.revision }}{{ fail "time and revision need history; leave out all three to list the histories" }}{{ end }}
{{- $set := include "restore.set" . | fromJson }}
{{- include "restore.job" (dict "root" . "set" $set "suffix" "list" "args" (list "list" "--write-out=table") "flags" "" "member" "") }}
{{- end }}
