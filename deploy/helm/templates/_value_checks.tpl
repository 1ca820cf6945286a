{{/* Value checks whose errors must explain the fix. values.schema.json checks names and types. */}}

{{- define "bleepstore.checkValues" -}}
{{- $name := include "bleepstore.name" . -}}
{{- if not .Values.image.repository -}}
  {{- fail "image.repository: is required; set it to the image name, including the registry but without a tag" -}}
{{- end -}}
{{- if not .Values.existingSecret -}}
  {{- fail "existingSecret: is required, because the chart does not generate keys; create a Secret as in docs/operate/kubernetes.md, and set its name" -}}
{{- end -}}
{{- if eq (int .Values.replicas) 2 -}}
  {{- fail "replicas: a cluster of 2 nodes stops when one fails; set 1, or 3 or more" -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) -}}
  {{- fail (printf "%s: must begin with a letter and contain at most 52 letters, digits and hyphens; choose a different release name" $name) -}}
{{- end -}}
{{- if has .Values.service.name (list (printf "%s-nodes" $name) (printf "%s-console" $name)) -}}
  {{- fail (printf "service.name: the chart already has a Service named %s; choose another name" .Values.service.name) -}}
{{- end -}}
{{- if and .Values.ingress.console.host (not .Values.console.enabled) -}}
  {{- fail "ingress.console.host: needs console.enabled" -}}
{{- end -}}
{{- if and .Values.ingress.console.host (eq .Values.ingress.console.host .Values.ingress.s3.host) -}}
  {{- fail "ingress.console.host: must differ from ingress.s3.host, because a page in a bucket could otherwise use the console" -}}
{{- end -}}
{{- if and .Values.secrets.rootKey.name (not .Values.secrets.rootKey.key) -}}
  {{- fail "secrets.rootKey.key: is required with secrets.rootKey.name; without it, objects would not be encrypted" -}}
{{- end -}}
{{- include "bleepstore.checkStorageValues" . -}}
{{- include "bleepstore.checkPlacement" . -}}
{{- include "bleepstore.checkBackupValues" . -}}
{{- include "bleepstore.checkReservedSettings" . -}}
{{- include "bleepstore.checkBucketDocuments" . -}}
{{- range $number, $user := .Values.users -}}
  {{- range prepend ($user.keys | default list) $user -}}
    {{- if or (hasKey . "secret_key") (not .secret) -}}
      {{- fail (printf "users[%d]: the secret key of %s must be in a Secret; write `secret: {key: KEY}` instead of secret_key" $number .access_key) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- include "bleepstore.checkNoSecret" (list "config" .Values.config) -}}
{{- end }}

{{- define "bleepstore.checkStorageValues" -}}
{{- if not (dig "enabled" true .Values.persistence) -}}
  {{- fail "persistence.enabled: cannot be false, because each upgrade would then delete all data; remove it" -}}
{{- end -}}
{{- if .Values.persistence.existingClaim -}}
  {{- fail (printf "persistence.existingClaim: is not supported, because a different claim would be a different store; create the claim with the name data-%s-0" (include "bleepstore.name" .)) -}}
{{- end -}}
{{- range .Values.extraVolumeMounts -}}
  {{- if hasPrefix "/data/" (printf "%s/" (clean (printf "/%s" .mountPath))) -}}
    {{- fail (printf "extraVolumeMounts: %s would hide the store's data; choose a path outside of /data" .mountPath) -}}
  {{- end -}}
{{- end -}}
{{- range .Values.extraVolumes -}}
  {{- if has .name (list "data" "configuration" "secrets" "tmp") -}}
    {{- fail (printf "extraVolumes: the chart already has a volume named %s; choose another name" .name) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Refuses a file next to the values, which the pods would not find. */}}
{{- define "bleepstore.checkBucketDocuments" -}}
{{- range $number, $entry := .Values.buckets -}}
  {{- range $bucket, $options := kindIs "map" $entry | ternary $entry dict -}}
    {{- range $option := list "lifecycle" "notifications" "policy" -}}
      {{- $value := index (kindIs "map" $options | ternary $options dict) $option -}}
      {{- /* JSON, the absolute path of a mounted file and ${NAME} all work. */ -}}
      {{- if and (kindIs "string" $value) (not (regexMatch "^\\s*[\\[{/$]" $value)) -}}
        {{- $path := printf "buckets[%d].%s.%s" $number $bucket $option -}}
        {{- fail (printf "%s: the pods do not have the file %s; write the document inline" $path $value) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Refuses the settings that the chart manages itself, in `config` and in `env`. */}}
{{- define "bleepstore.checkReservedSettings" -}}
{{- $volume := "the data is always on the volume at /data" -}}
{{- $fixed := "the Services and probes depend on it" -}}
{{- $reasons := dict
  "metadata.engine" "use replicas" "metadata.sqlite.path" $volume "metadata.raft.path" $volume
  "storage.local.root_dir" $volume "config" "use config"
  "server.host" $fixed "server.port" "use service.port" "console.address" $fixed "console.enabled" "use console.enabled"
  "cluster.bind_addr" $fixed "cluster.peers" "use replicas" "cluster.discovery" "use replicas"
  "cluster.node_id" "each node chooses its own" "cluster.secret" "use secrets.clusterSecret"
  "cluster.pod_name" $fixed "cluster.zone" "use zones or zoneLabel" "cluster.weight" "use weights"
  "auth.access_key" "use secrets.accessKey" "auth.secret_key" "use secrets.secretKey"
  "auth.key_file" "use secrets.keyFile"
  "backup.to" "use backup.to" "backup.every" "use backup.every" "backup.keep" "use backup.keep"
  "backup.key_file" "use secrets.backupKey"
  "buckets" "use buckets" "users" "use users" "groups" "use groups" "policies" "use policies" -}}
{{- range $setting, $reason := $reasons -}}
  {{- $value := $.Values.config -}}
  {{- range splitList "." $setting -}}
    {{- $value = index (kindIs "map" $value | ternary $value dict) . -}}
  {{- end -}}
  {{- if not (kindIs "invalid" $value) -}}
    {{- fail (printf "config.%s: is set by the chart; %s" $setting $reason) -}}
  {{- end -}}
  {{- $variable := printf "BLEEPSTORE_%s" ($setting | replace "." "_" | upper) -}}
  {{- range $.Values.env -}}
    {{- if has .name (list $variable (printf "%s_FILE" $variable)) -}}
      {{- fail (printf "env: %s is set by the chart; %s" .name $reason) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Refuses a secret that would be written to the ConfigMap. Argument: (list PATH VALUE). */}}
{{- define "bleepstore.checkNoSecret" -}}
{{- $path := first . -}}
{{- $value := last . -}}
{{- if or (kindIs "map" $value) (kindIs "slice" $value) -}}
  {{- range $name, $item := $value -}}
    {{- include "bleepstore.checkNoSecret" (list (printf "%s.%v" $path $name) $item) -}}
  {{- end -}}
{{- else if $value -}}
  {{- $isSecret := regexMatch "\\.(secret_key|secret|root_key|token|dsn)$" $path -}}
  {{- $hasPassword := regexMatch "^[a-z]+://[^/]*@" (toString $value) -}}
  {{- if and (or $isSecret $hasPassword) (not (regexMatch "^\\$\\{[A-Z0-9_]+(:-)?\\}$" (toString $value))) -}}
    {{- fail (printf "%s: a secret would be written to a ConfigMap; write \"${NAME}\", and set NAME in env from a Secret" $path) -}}
  {{- end -}}
{{- end -}}
{{- end }}
