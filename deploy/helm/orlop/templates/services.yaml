apiVersion: v1
kind: Service
metadata:
  name: {{ include "orlop.name" . }}
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations: {{ (.Values.service).annotations | default dict | toJson }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  selector: {{- include "orlop.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "orlop.name" . }}-peers
  {{- include "orlop.metadata" . | nindent 2 }}
  annotations: {{- include "orlop.state" . | nindent 4 }}
spec:
  clusterIP: None
  # Members must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "orlop.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
