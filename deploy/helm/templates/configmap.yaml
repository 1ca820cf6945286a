apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "bleepstore.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bleepstore.labels" . | nindent 4 }}
data:
  bleepstore.yaml: | {{- include "bleepstore.configuration" . | nindent 4 }}
  {{- with include "bleepstore.placementFiles" . | trim }}
  {{- . | nindent 2 }}
  {{- end }}
