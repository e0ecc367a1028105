# The number of members: 1, 3, 5 or 7. Change it with `helm upgrade`, never with `kubectl scale`.
replicas: 3
stopped: false  # true: no pod runs, and the members keep their volumes

image:
  repository: localhost/orlop/etcd
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

clusterDomain: cluster.local
# Identifies the cluster and its backups. Default: NAMESPACE/NAME. Never change it on a running cluster.
clusterToken: ""
# History to keep. Use "0" if the client compacts, as kube-apiserver does.
autoCompactionRetention: 24h
# Compact sooner when the quota is nearly reached. Default: true for a new release; an upgrade keeps what the release has.
autoCompactionAtQuota: null
extraArgs: []
extraEnv: []

storage:  # Kubernetes does not allow changes after the installation
  size: 8Gi
  className: ""  # default: the cluster's default class

tls:
  enabled: true
  # Secrets with tls.crt, tls.key and ca.crt. Set both or neither. By default the chart creates a CA and issues them.
  memberSecret: ""
  clientSecret: ""

backup:
  target: ""  # s3://BUCKET/PREFIX
  existingClaim: ""  # instead of target: a ReadWriteMany claim
  credentialsSecret: ""  # its entries become environment variables, such as AWS_ACCESS_KEY_ID
  keySecret: ""  # its entry backup.key encrypts the backup
  retention: 168h
  autoRestore: false  # turn it on once the first backup exists

monitoring:
  enabled: false  # a PodMonitor and a PrometheusRule; needs the Prometheus Operator
  labels: {}  # for both, so that Prometheus selects them

# A ValidatingAdmissionPolicy that rejects `kubectl scale`. Creating it needs cluster-wide permissions.
scaleGuard: true

resources:  # orlop's memory budget is three quarters of the limit
  requests: {cpu: 100m, memory: 1Gi}
  limits: {memory: 1Gi}

# "required" never puts two members on one node, so it needs as many nodes as members.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
serviceAccountName: ""
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
