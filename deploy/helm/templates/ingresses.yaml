{{- $name := include "bleepstore.name" . -}}
{{- $services := dict "s3" (include "bleepstore.serviceName" .) "console" (printf "%s-console" $name) -}}
{{- /* Otherwise ingress-nginx sends plain HTTP to a TLS port: see "Backend Protocol" on its "Annotations" page. */ -}}
{{- $protocol := dict -}}
{{- if eq (include "bleepstore.scheme" .) "https" -}}
  {{- $protocol = dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS" -}}
{{- end -}}
{{- range $port, $service := $services }}
{{- $ingress := get $.Values.ingress $port }}
{{- if $ingress.host }}
{{- $hosts := list $ingress.host }}
{{- if $ingress.bucketHosts }}
{{- $hosts = append $hosts (printf "*.%s" $ingress.host) }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}-{{ $port }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "bleepstore.labels" $ | nindent 4 }}
  {{- with merge dict $ingress.annotations $.Values.ingress.annotations $protocol }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $.Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - {secretName: {{ quote . }}, hosts: {{ toJson $hosts }}}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ quote $service }}, port: {name: {{ $port }}}}}
    {{- end }}
{{- end }}
{{- end }}
