{{/*
Names and labels. Volume claim names contain bleepstore.name, so it depends only on the
release name: if a value could change it, an upgrade could start an empty store on new volumes.
*/}}

{{- define "bleepstore.name" -}}
{{- contains "bleepstore" .Release.Name | ternary .Release.Name (printf "%s-bleepstore" .Release.Name) -}}
{{- end }}

{{- define "bleepstore.serviceName" -}}
{{- .Values.service.name | default (include "bleepstore.name" .) -}}
{{- end }}

{{- define "bleepstore.mode" -}}
{{- gt (int .Values.replicas) 1 | ternary "cluster" "single" -}}
{{- end }}

{{/*
Selects the pods. Kubernetes copies these labels to the volume claims. They do not include
app.kubernetes.io/instance, which tools such as Argo CD use to find the objects that they may delete.
*/}}
{{- define "bleepstore.selector" -}}
bleepstore/store: {{ include "bleepstore.name" . }}
{{- end }}

{{- define "bleepstore.firstPodSelector" -}}
{{ include "bleepstore.selector" . }}
statefulset.kubernetes.io/pod-name: {{ include "bleepstore.name" . }}-0
{{- end }}

{{- define "bleepstore.podLabels" -}}
{{ include "bleepstore.selector" . }}
app.kubernetes.io/name: bleepstore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "bleepstore.labels" -}}
{{ include "bleepstore.podLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The value is missing after `helm upgrade --reuse-values` from a chart that did not have it. */}}
{{- define "bleepstore.rollout" -}}
{{- .Values.rollout | default "checked" -}}
{{- end }}

{{/* The protocol of the s3 and console ports. */}}
{{- define "bleepstore.scheme" -}}
{{- $hasTls := dig "server" "tls" "certificate" "" .Values.config | empty | not -}}
{{- range .Values.env -}}
  {{- $hasTls = or $hasTls (eq .name "BLEEPSTORE_SERVER_TLS_CERTIFICATE") -}}
{{- end -}}
{{- $hasTls | ternary "https" "http" -}}
{{- end }}
