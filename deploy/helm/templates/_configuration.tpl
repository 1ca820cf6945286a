{{/*
The server's configuration and secrets. Each Secret entry is mounted at /secrets/SECRET/KEY, so the
ConfigMap and the variables contain paths only.
*/}}

{{/* The path of an entry. Argument: (list $ {name, key}). */}}
{{- define "bleepstore.secretFile" -}}
{{- $entry := last . -}}
/secrets/{{ $entry.name | default (first .).Values.existingSecret }}/{{ $entry.key }}
{{- end }}

{{/* The entries of `secrets` that the server needs, as {VARIABLE: {name, key}}. */}}
{{- define "bleepstore.secretVariables" -}}
{{- $secrets := .Values.secrets -}}
BLEEPSTORE_AUTH_ACCESS_KEY_FILE: {{ toJson $secrets.accessKey }}
BLEEPSTORE_AUTH_SECRET_KEY_FILE: {{ toJson $secrets.secretKey }}
BLEEPSTORE_AUTH_KEY_FILE: {{ toJson $secrets.keyFile }}
{{- if eq (include "bleepstore.mode" .) "cluster" }}
BLEEPSTORE_CLUSTER_SECRET_FILE: {{ toJson $secrets.clusterSecret }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
BLEEPSTORE_METRICS_TOKEN_FILE: {{ toJson $secrets.metricsToken }}
{{- end }}
{{- if $secrets.rootKey.key }}
BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE: {{ toJson $secrets.rootKey }}
{{- end }}
{{- if include "bleepstore.backupTarget" . }}
BLEEPSTORE_BACKUP_KEY_FILE: {{ include "bleepstore.backupKey" . }}
{{- end }}
{{- end }}

{{/* All entries that the pods mount, as {SECRET: [KEY]}. */}}
{{- define "bleepstore.secretEntries" -}}
{{- $entries := include "bleepstore.secretVariables" . | fromYaml | values -}}
{{- range $user := .Values.users -}}
  {{- range prepend ($user.keys | default list) $user -}}
    {{- $entries = append $entries .secret -}}
  {{- end -}}
{{- end -}}
{{- $keys := dict -}}
{{- range $entries -}}
  {{- $name := .name | default $.Values.existingSecret -}}
  {{- $_ := append (get $keys $name | default list) .key | uniq | sortAlpha | set $keys $name -}}
{{- end -}}
{{- toYaml $keys -}}
{{- end }}

{{/* The settings derived from the Ingresses. */}}
{{- define "bleepstore.addresses" -}}
{{- with .Values.ingress.s3 }}{{ if .host }}
server:
  public_url: {{ empty .tlsSecret | ternary "http" "https" }}://{{ .host }}
  {{- if .bucketHosts }}
  domains: [localhost, {{ quote .host }}]
  {{- end }}
{{- end }}{{ end }}
console:
  enabled: {{ .Values.console.enabled }}
  {{- with .Values.ingress.console }}{{ if .host }}
  public_url: {{ empty .tlsSecret | ternary "http" "https" }}://{{ .host }}
  {{- end }}{{ end }}
{{- end }}

{{/* The text of bleepstore.yaml. */}}
{{- define "bleepstore.configuration" -}}
{{- $settings := mergeOverwrite (include "bleepstore.addresses" . | fromYaml) (deepCopy .Values.config) -}}
{{- $settings = include "bleepstore.backupSettings" . | fromYaml | mergeOverwrite $settings -}}
{{- $values := pick .Values "buckets" "users" "groups" "policies" | deepCopy -}}
{{- range $user := $values.users -}}
  {{- range prepend ($user.keys | default list) $user -}}
    {{- $_ := include "bleepstore.secretFile" (list $ .secret) | set . "secret_key_file" -}}
    {{- $_ := unset . "secret" -}}
  {{- end -}}
{{- end -}}
{{- /* Empty settings are written too: without them, the server takes the last entry's removal for a lost file. */ -}}
{{- range $name, $empty := dict "buckets" list "users" list "groups" dict "policies" dict -}}
  {{- $_ := get $values $name | default $empty | set $settings $name -}}
{{- end -}}
{{- toYaml $settings -}}
{{- end }}
