{{- with .Values.serviceMonitor }}
{{- if .enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "bleepstore.name" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- merge (include "bleepstore.labels" $ | fromYaml) .labels | toYaml | nindent 4 }}
spec:
  # The alerts in examples/monitoring expect job="bleepstore".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "bleepstore.selector" $ | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: s3
      path: /_bleepstore/metrics
      scheme: {{ include "bleepstore.scheme" $ }}
      interval: {{ .interval }}
      authorization:
        type: Bearer
        credentials:
          name: {{ $.Values.secrets.metricsToken.name | default $.Values.existingSecret | quote }}
          key: {{ quote $.Values.secrets.metricsToken.key }}
      {{- with .tlsConfig }}
      tlsConfig: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
