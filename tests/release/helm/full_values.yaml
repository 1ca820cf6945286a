# Values that use every part of the chart. The Secret `minio` is that of a MinIO chart.
image: {repository: bleepstore}
replicas: 3
existingSecret: store-keys
secrets:
  accessKey: {name: minio, key: root-user}
  secretKey: {name: minio, key: root-password}
  rootKey: {key: rootKey}
service: {name: minio}
buckets:
  - lake
  - uploads:
      versioning: true
      lifecycle: [{prefix: tmp/, expire: 7d}]
      policy:
        Version: 2012-10-17
        Statement:
          - {Effect: Deny, Principal: "*", Action: "s3:DeleteObjectVersion", Resource: "arn:aws:s3:::uploads/*"}
  - reports: {public: read, quota: 50GiB, max_objects: 10000000}
users:
  - access_key: app
    secret: {key: app}
    rights: [read-write:lake]
  - name: alice
    access_key: alice-laptop
    secret: {name: people, key: alice}
    groups: [analysts]
    keys:
      - {access_key: alice-notebook, secret: {name: people, key: alice.notebook}, expires: 2099-01-31}
groups:
  analysts: {rights: [read-only:lake, publish]}
policies:
  publish:
    Version: 2012-10-17
    Statement:
      - {Effect: Allow, Action: "s3:PutObject", Resource: "arn:aws:s3:::reports/${aws:username}/*"}
config:
  server: {workers: 1, access_log: off}
  auth:
    users: [{access_key: tenant, secret_key: "${TENANT_SECRET}"}]
env:
  - {name: TENANT_SECRET, valueFrom: {secretKeyRef: {name: people, key: tenant}}}
persistence: {size: 1024Gi, storageClass: fast}
ingress:
  className: nginx
  s3: {host: s3.example.com, bucketHosts: true, tlsSecret: s3-tls}
  console: {host: console.example.com, tlsSecret: console-tls, annotations: {team: storage}}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
podLabels: {team: storage}
podAnnotations: {team: storage}
