{{- include "bleepstore.checkValues" . -}}
{{- include "bleepstore.checkUpgrade" . -}}
{{- include "bleepstore.checkSecrets" . -}}
{{- $name := include "bleepstore.name" . -}}
{{- $mode := include "bleepstore.mode" . -}}
{{- $scheme := include "bleepstore.scheme" . | upper -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bleepstore.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No node of a new cluster is ready until three have started. An upgrade still replaces one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ eq (include "bleepstore.rollout" .) "manual" | ternary "OnDelete" "RollingUpdate" }}}
  {{- if eq $mode "cluster" }}
  # All nodes are ready while they elect a leader, which takes up to 15 seconds.
  minReadySeconds: 20
  {{- end }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "bleepstore.selector" . | nindent 6 }}
      # The selector is immutable, so Kubernetes refuses a change between a single server and a cluster.
      bleepstore/mode: {{ $mode }}
  template:
    metadata:
      labels:
        {{- $labels := include "bleepstore.podLabels" . | fromYaml }}
        {{- merge (dict "bleepstore/mode" $mode) $labels .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- $checksum := print (include "bleepstore.configuration" .) (include "bleepstore.placementFiles" .) | sha256sum }}
        {{- merge (dict "checksum/configuration" $checksum) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      # For a Service named bleepstore or minio, Kubernetes would set variables that look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range list "imagePullSecrets" "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" "topologySpreadConstraints" }}
      {{- if get $.Values . }}
      {{- pick $.Values . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      {{- if and .Values.zoneLabel (not .Values.topologySpreadConstraints) }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ quote .Values.zoneLabel }}
          # A pod must be able to follow its volume, which may be bound to a zone.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "bleepstore.selector" . | nindent 14 }}
      {{- end }}
      {{- if or (eq $mode "cluster") .Values.nodeAffinity }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if eq $mode "cluster" }}
        {{- $pods := dict "matchLabels" (include "bleepstore.selector" . | fromYaml) }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $pods }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{- toYaml $term | nindent 14 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
        {{- end }}
      {{- end }}
      containers:
        - name: bleepstore
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [bleepstore, serve, /data]
          # The mode is set here and not in the ConfigMap, which changes even if Kubernetes refuses the StatefulSet.
          env:
            - {name: BLEEPSTORE_CONFIG, value: /configuration/bleepstore.yaml}
            - {name: BLEEPSTORE_SERVER_HOST, value: {{ .Values.ipv6 | ternary "::" "0.0.0.0" | quote }}}
            - {name: BLEEPSTORE_SERVER_PORT, value: "9000"}
            - {name: BLEEPSTORE_METADATA_ENGINE, value: {{ eq $mode "cluster" | ternary "raft" "sqlite" }}}
            {{- if eq $mode "cluster" }}
            # Without its address, a node could not start until the peers' DNS name resolves.
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: BLEEPSTORE_CLUSTER_BIND_ADDR, value: "{{ .Values.ipv6 | ternary "[$(POD_IP)]" "$(POD_IP)" }}:9100"}
            - {name: BLEEPSTORE_CLUSTER_DISCOVERY, value: dns}
            - {name: BLEEPSTORE_CLUSTER_PEERS, value: "{{ $name }}-nodes:9100"}
            # Only the first three pods may create a store. Otherwise added pods would, while those are down.
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: BLEEPSTORE_CLUSTER_POD_NAME, value: "$(POD_NAME)"}
            {{- with include "bleepstore.placementVariables" . | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- end }}
            {{- range $variable, $entry := include "bleepstore.secretVariables" . | fromYaml }}
            - {name: {{ $variable }}, value: {{ include "bleepstore.secretFile" (list $ $entry) | quote }}}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with include "bleepstore.variableSources" . }}
          envFrom: {{- . | nindent 12 }}
          {{- end }}
          ports:
            - {name: s3, containerPort: 9000}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 9001}
            {{- end }}
            {{- if eq $mode "cluster" }}
            - {name: internal, containerPort: 9100}
            - {name: log, containerPort: 9101}
            - {name: log-servers, containerPort: 9102}
            {{- end }}
          # A new node responds only after it has found the others and copied their metadata. It may take a day.
          startupProbe:
            {{- if and (eq $mode "cluster") (ne (toString .Values.waitForFiles) "false") }}
            # The pod is not ready until it has its files, so Kubernetes does not replace the next one. This probe
            # stops after its first success, so later repairs do not remove the pod from the Service.
            httpGet: {path: "/_bleepstore/health/ready?files=true", port: s3, scheme: {{ $scheme }}}
            {{- else }}
            httpGet: {path: /_bleepstore/health/live, port: s3, scheme: {{ $scheme }}}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 43200
          livenessProbe:
            httpGet: {path: /_bleepstore/health/live, port: s3, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /_bleepstore/health/ready, port: s3, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          {{- if eq $mode "cluster" }}
          # The node keeps serving until the Service has stopped sending new connections to it.
          lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
          {{- end }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: configuration, mountPath: /configuration, readOnly: true}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - {name: configuration, configMap: {name: {{ $name }}}}
        - {name: tmp, emptyDir: {}}
        - name: secrets
          projected:
            defaultMode: 288   # 0440: the server refuses a root key that all users can read
            sources:
              {{- range $secret, $keys := include "bleepstore.secretEntries" . | fromYaml }}
              - secret:
                  name: {{ quote $secret }}
                  items:
                    {{- range $keys }}
                    - {key: {{ quote . }}, path: "{{ $secret }}/{{ . }}"}
                    {{- end }}
              {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # This is immutable. It must have no label or other text that changes with the chart version.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [{{ .Values.persistence.accessMode }}]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
