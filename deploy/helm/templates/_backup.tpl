{{/* Scheduled backups. After `helm upgrade --reuse-values` from an earlier chart, their values are missing. */}}

{{/* The target URL, or an empty string. */}}
{{- define "bleepstore.backupTarget" -}}
{{- (.Values.backup).to | default "" -}}
{{- end }}

{{/* The Secret entry that holds the backup key, as JSON. */}}
{{- define "bleepstore.backupKey" -}}
{{- .Values.secrets.backupKey | default (dict "key" "backupKey") | toJson -}}
{{- end }}

{{/* The `backup` section of bleepstore.yaml. */}}
{{- define "bleepstore.backupSettings" -}}
{{- if include "bleepstore.backupTarget" . -}}
{{- $values := .Values.backup -}}
{{- $section := pick $values "to" "every" "keep" -}}
{{- with $values.at -}}
  {{- $_ := set $section "at" . -}}
  {{- if eq (toString $values.every) "1h" }}{{ $_ := unset $section "every" }}{{ end -}}
{{- end -}}
{{- $backends := dict "s3" "aws" "gs" "gcp" "az" "azure" -}}
{{- $backend := splitList ":" $values.to | first | get $backends -}}
{{- $further := dict -}}
{{- with $values.endpoint }}{{ $_ := set $further (eq $backend "aws" | ternary "endpoint_url" "endpoint") . }}{{ end -}}
{{- with $values.region }}{{ $_ := set $further "region" . }}{{ end -}}
{{- if $further }}{{ $_ := set $section $backend $further }}{{ end -}}
{{- dict "backup" $section | toYaml -}}
{{- end -}}
{{- end }}

{{/* The container's `envFrom` list. */}}
{{- define "bleepstore.variableSources" -}}
{{- $sources := .Values.envFrom | default list -}}
{{- with (.Values.backup).credentialsSecret -}}
  {{- $sources = append $sources (dict "secretRef" (dict "name" .)) -}}
{{- end -}}
{{- with $sources }}{{ toYaml . }}{{ end -}}
{{- end }}

{{- define "bleepstore.checkBackupValues" -}}
{{- $values := .Values.backup | default dict -}}
{{- $target := include "bleepstore.backupTarget" . -}}
{{- range list "endpoint" "region" "credentialsSecret" -}}
  {{- if and (get $values .) (not (regexMatch (eq . "region" | ternary "^s3:" "^(s3|gs|az):") $target)) -}}
    {{- fail (printf "backup.%s: has no effect with this backup.to; set backup.to to s3://BUCKET/PREFIX, or remove it" .) -}}
  {{- end -}}
{{- end -}}
{{- if hasPrefix "file://" $target -}}
  {{- $folder := trimPrefix "file://" $target | clean | printf "%s/" -}}
  {{- $isMounted := false -}}
  {{- range .Values.extraVolumeMounts -}}
    {{- $isMounted = or $isMounted (hasPrefix (printf "%s/" (clean .mountPath)) $folder) -}}
  {{- end -}}
  {{- if not $isMounted -}}
    {{- fail "backup.to: the folder would be lost with the pod or its data; mount a volume there with extraVolumes and extraVolumeMounts" -}}
  {{- end -}}
{{- end -}}
{{- /* The schema does not check these two, because its errors would print a password. */ -}}
{{- if not (regexMatch "^([a-z][a-z0-9]*://[-.\\w]+(/[^?]*)?|file:///.+)?$" $target) -}}
  {{- fail "backup.to: expected s3://BUCKET/PREFIX or file:///FOLDER; set the address and credentials in backup.endpoint and backup.credentialsSecret" -}}
{{- end -}}
{{- if not (regexMatch "^(https?://[^@]+)?$" ($values.endpoint | default "")) -}}
  {{- fail "backup.endpoint: expected an http:// or https:// address without a password" -}}
{{- end -}}
{{- end }}
