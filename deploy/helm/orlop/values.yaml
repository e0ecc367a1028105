# Objects are named RELEASE-orlop, or RELEASE if that contains "orlop". The names cannot change on a running cluster.
nameOverride: ""  # replaces "orlop", also in the labels; two clusters in one parent chart need different ones
fullnameOverride: ""  # replaces the whole name

# The number of members: 1, 3, 5 or 7. Change it with `helm upgrade`, never with `kubectl scale`.
replicas: 3
stopped: false  # true: no pod runs, and the members keep their volumes

image:
  repository: localhost/orlop/etcd
  tag: ""  # default: the chart's appVersion
  digest: ""  # sha256:...; takes precedence over the tag
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

clusterDomain: cluster.local  # cannot change on a running cluster
# Identifies the cluster and its backups. Default: NAMESPACE/NAME. Never change it on a running cluster.
clusterToken: ""
# History to keep. Use "0" if the client compacts, as kube-apiserver does.
autoCompactionRetention: 24h
# Compact sooner when the quota is nearly reached. Default: true for a new release; an upgrade keeps what the release has.
# To `helm template` every release is new, so set it there.
autoCompactionAtQuota: null
extraArgs: []
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

storage:  # to change these later, see "Grow the volumes" in docs/deploy/helm.md
  # Eight times the quota. Default: 16Gi for a new release; an upgrade keeps what the release has.
  # `helm template` cannot tell them apart and uses 8Gi, so set it there.
  size: ""
  className: ""  # default: the cluster's default class

tls:
  # Cannot change on a running cluster. With authentication on, members can rejoin only with TLS.
  # Port 2381 serves metrics and probes without TLS.
  enabled: true
  # By default the chart creates a CA in the Secret orlop-ca, and issues orlop-member and orlop-client for ten years. Upgrades and
  # `helm uninstall` keep them. To issue one again, delete its Secret and run `helm upgrade`; the members need no restart.
  # You can issue certificates for other users from orlop-ca. Any certificate of that CA with the members' name can join the cluster.
  #
  # With cert-manager, or with `helm template`, which would create a new CA on each run, name your own Secrets with tls.crt, tls.key
  # and ca.crt. Set both or neither.
  # - The member certificate needs the usages serverAuth and clientAuth, the name *.orlop-peers.NAMESPACE.svc.cluster.local, and
  #   the names that clients use, such as orlop.NAMESPACE.svc.
  # - The client certificate needs clientAuth and the common name root, which must have the root role if authentication is on.
  memberSecret: ""
  clientSecret: ""
  # Further host names and IP addresses for the member certificate when the chart issues it, such as a load balancer's.
  extraNames: []
  # false: clients need only ca.crt and a password, so auth.rootPasswordSecret is required. Members still use certificates.
  requireClientCert: true

auth:
  # After each installation and upgrade, a Job gives the user root this password, and enables authentication. It needs TLS.
  # Removing the value does not disable authentication. To change the password, change the Secret and run `helm upgrade`.
  # With requireClientCert=false, run `orlopctl user passwd root` before that, and restart the pods afterwards.
  # Create it with `printf %s PASSWORD | kubectl create secret generic NAME --from-file=password=/dev/stdin`: a final newline would count.
  rootPasswordSecret: ""
  rootPasswordKey: password

service:  # for clients
  type: ClusterIP
  annotations: {}

networkPolicy:  # limits ingress; only members reach the peer port
  enabled: false
  # Lists of NetworkPolicyPeer. An empty list admits only the chart's own pods.
  clients: [{podSelector: {}}]  # the release's namespace
  metrics: [{namespaceSelector: {}}]  # every namespace

backup:
  target: ""  # s3://BUCKET/PREFIX
  existingClaim: ""  # instead of target: a ReadWriteMany claim
  credentialsSecret: ""  # its entries become environment variables, such as AWS_ACCESS_KEY_ID
  keySecret: ""  # its entry backup.key encrypts the backup
  retention: 168h
  autoRestore: false  # turn it on once the first backup exists

monitoring:
  enabled: false  # a PodMonitor, and a PrometheusRule with the alerts for this release; needs the Prometheus Operator
  labels: {}  # for both, so that Prometheus selects them
  job: ""  # the label `job`; default: NAMESPACE/NAME. etcd's own alerts and dashboard select only jobs with "etcd" in the name
  runbookBaseUrl: ""  # put before each runbook_url: the address of a copy of orlop's source tree, with a final slash

# A ValidatingAdmissionPolicy that rejects `kubectl scale`, except to 0 and back. Creating it needs cluster-wide permissions.
scaleGuard: true

resources:  # orlop's memory budget is three quarters of the limit
  requests: {cpu: 100m, memory: 1Gi}
  limits: {memory: 1Gi}

# "required" never puts two members on one node, so it needs as many nodes as members.
antiAffinity: preferred
affinity: {}  # a podAntiAffinity here replaces antiAffinity
nodeSelector: {}
tolerations: []
# A new release spreads its members over the nodes, unless Helm sees fewer than three: a member waits rather than share a
# node. An entry for kubernetes.io/hostname replaces that rule. labelSelector defaults to the members.
topologySpreadConstraints: []
priorityClassName: ""
serviceAccountName: ""
podLabels: {}  # also for the pods of Jobs
podAnnotations: {}
jobAnnotations: {}  # instead of podAnnotations, for the pods of the Jobs that manage members and authentication
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
