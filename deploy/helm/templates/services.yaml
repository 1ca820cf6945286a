{{- $name := include "bleepstore.name" . -}}
{{- $isCluster := eq (include "bleepstore.mode" .) "cluster" -}}
# For clients. It includes only nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "bleepstore.serviceName" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bleepstore.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- /* After `kubectl scale`, each additional pod of a single server would be a separate, empty store. */}}
  selector: {{- include ($isCluster | ternary "bleepstore.selector" "bleepstore.firstPodSelector") . | nindent 4 }}
  ports:
    - {name: s3, port: {{ int .Values.service.port }}, targetPort: s3}
---
# For the nodes to find each other, and for Prometheus. It includes nodes that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "bleepstore.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "bleepstore.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: 9000, targetPort: s3}
    {{- if $isCluster }}
    - {name: internal, port: 9100, targetPort: internal}
    {{- end }}
{{- if .Values.console.enabled }}
---
# The first node's console, because each node has its own sessions.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bleepstore.labels" . | nindent 4 }}
spec:
  selector: {{- include "bleepstore.firstPodSelector" . | nindent 4 }}
  ports:
    - {name: console, port: 9001, targetPort: console}
{{- end }}
