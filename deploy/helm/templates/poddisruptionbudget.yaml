{{- /* A single server has no budget: it would prevent draining its machine. */ -}}
{{- if eq (include "bleepstore.mode" .) "cluster" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "bleepstore.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bleepstore.labels" . | nindent 4 }}
spec:
  # Even in a large cluster: by default a file has two copies.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "bleepstore.selector" . | nindent 6 }}
{{- end }}
