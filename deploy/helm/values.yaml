# docs/operate/kubernetes.md explains these values. `image.repository` and `existingSecret` are required.

image:
  repository: ""          # the image name, including the registry but without a tag
  tag: ""                 # defaults to the chart version
  pullPolicy: IfNotPresent
imagePullSecrets: []

# 1: a single server. 3 or more: a cluster. Read "Change the number of nodes" before you change it.
replicas: 1

# How an upgrade replaces the pods. Read "Upgrade while a pod is down" before you change it.
#   checked   one at a time. In a cluster, Helm refuses the upgrade while a pod is not ready
#   manual    Kubernetes replaces only the pods that you delete
#   forced    one at a time, without the check
rollout: checked
# In a cluster: a starting pod is not ready until it has fetched its files from the other nodes.
waitForFiles: true

# In a cluster: each pod's zone, in pod order, such as [a, b, c].
zones: []
# Alternatively, the pod label that holds the zone. Kubernetes 1.35 and newer set topology.kubernetes.io/zone.
zoneLabel: ""
# In a cluster: the weight of each pod, such as [1, 1, 2], if you have enlarged some of the volumes.
weights: []

# The Secret that holds the credentials and keys. The chart never creates one.
existingSecret: ""
# The entries in that Secret. Set `name` to read an entry from a different Secret.
secrets:
  accessKey: {name: "", key: rootUser}
  secretKey: {name: "", key: rootPassword}
  keyFile: {name: "", key: keyFile}               # a random line of at least 32 characters
  clusterSecret: {name: "", key: clusterSecret}   # only in a cluster; it encrypts the traffic, so it must be random
  metricsToken: {name: "", key: metricsToken}     # only with serviceMonitor.enabled
  rootKey: {name: "", key: ""}                    # if set, all new objects are encrypted
  backupKey: {name: "", key: backupKey}           # only with backup.to; from `bleepstore key create`

# Set `to` to enable scheduled backups: see docs/operate/backup.md. A run needs up to 200 MB of extra memory.
backup:
  to: ""                  # s3://BUCKET/PREFIX, gs://..., az://... or file:///FOLDER from extraVolumeMounts
  every: 1h
  at: ""                  # a time of day in UTC, such as "03:00"; it replaces every: 1h
  keep: 30d
  endpoint: ""            # the service URL, if it is not the provider's default
  region: ""              # for s3://
  credentialsSecret: ""   # its entries become environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY

# These map to the settings of the same names: see docs/use/declare-storage.md. Removing an entry revokes its access.
# Write a bucket's lifecycle, notifications and policy inline, not as file names.
buckets: []
# Give each user `secret: {key: KEY}` or `secret: {name: SECRET, key: KEY}` instead of `secret_key`.
users: []
groups: {}
policies: {}

# Additional settings, as in bleepstore.yaml. Write a secret as "${NAME}", and set NAME in `env`.
# For a cluster that release 0.8 or earlier created, read "TLS between the pods" before you add or replace a node.
config: {}
env: []
envFrom: []

# Each node's volume. Kubernetes does not allow these values to change after installation.
persistence:
  size: 100Gi
  storageClass: ""        # defaults to the Kubernetes cluster's default class
  accessMode: ReadWriteOnce

service:
  name: ""                # a fixed name for clients, such as minio
  type: ClusterIP
  port: 9000
  annotations: {}

console:
  enabled: true

# Each Ingress is created if it has a host. With config.server.tls, ingress-nginx is told to use HTTPS to the pods.
ingress:
  className: ""
  annotations:
    # By default ingress-nginx refuses uploads of more than 1 MB, and writes bodies to its disk.
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
  s3:
    host: ""
    bucketHosts: false    # also route BUCKET.HOST
    tlsSecret: ""
    annotations: {}
  console:
    host: ""
    tlsSecret: ""
    annotations: {}

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}              # labels required by your Prometheus serviceMonitorSelector
  interval: 30s
  tlsConfig: {}           # with config.server.tls

# Whether the nodes of a cluster must run on different machines: required or preferred.
antiAffinity: required
# Enable if the pods have IPv6 addresses.
ipv6: false

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null: it assigns the ids itself.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise Kubernetes changes the group of every file every time a pod starts.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

resources:
  requests: {cpu: 100m, memory: 256Mi}
# At least 10 seconds more than config.server.shutdown_grace.
terminationGracePeriodSeconds: 40
serviceAccountName: ""
priorityClassName: ""
podLabels: {}
podAnnotations: {}
nodeSelector: {}
nodeAffinity: {}
tolerations: []
topologySpreadConstraints: []
# Additional volumes, for example for certificates.
extraVolumes: []
extraVolumeMounts: []
