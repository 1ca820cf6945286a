{{/*
Compares the values with the objects in Kubernetes, before Helm changes any of them. `lookup` finds nothing in
`helm template`, which Argo CD uses: https://helm.sh/docs/chart_template_guide/functions_and_pipelines/
Kubernetes then still refuses a different mode or volume, because these fields of a StatefulSet are immutable.
*/}}

{{- define "bleepstore.checkUpgrade" -}}
{{- $name := include "bleepstore.name" . -}}
{{- $replicas := int .Values.replicas -}}
{{- $page := "see \"Change the number of nodes\" in docs/operate/kubernetes.md" -}}
{{- $running := 0 -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $running = int .spec.replicas -}}
  {{- $mode := get .spec.selector.matchLabels "bleepstore/mode" -}}
  {{- if not $mode -}}
    {{- fail (printf "the StatefulSet %s was not created by this chart; to continue with its volumes, delete it and keep its claims, or choose a different release name to start an empty store" $name) -}}
  {{- else if ne $mode (include "bleepstore.mode" $) -}}
    {{- fail (printf "replicas: an upgrade cannot change between a single server and a cluster; %s" $page) -}}
  {{- else if gt $running $replicas -}}
    {{- fail (printf "replicas: %d nodes are running and may hold the only copies of files; to remove one, %s" $running $page) -}}
  {{- end -}}
  {{- include "bleepstore.checkClaimTemplate" (list $ (first .spec.volumeClaimTemplates).spec) -}}
{{- end -}}
{{- $claims := dict -}}
{{- range list 0 1 $replicas -}}
  {{- $_ := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) | set $claims (toString .) -}}
{{- end -}}
{{- if and (ne $running $replicas) (get $claims (toString $replicas)) -}}
  {{- fail (printf "replicas: the claim data-%s-%d would have no node, and may hold the only copies of files; increase replicas, or %s" $name $replicas $page) -}}
{{- end -}}
{{- if and (gt $replicas 3) (get $claims "0") (not (get $claims "1")) -}}
  {{- fail "replicas: three new nodes could start an empty store without the single server; set 3, and add nodes later" -}}
{{- end -}}
{{- if and (gt $replicas 1) (eq (include "bleepstore.rollout" .) "checked") -}}
  {{- include "bleepstore.checkPods" (list $ ($running | default $replicas) (gt $running 0)) -}}
{{- end -}}
{{- end }}

{{/*
With podManagementPolicy Parallel, Kubernetes replaces the last pod even if a pod with a lower number is down. Then
two nodes are missing. Argument: (list $ NODES HAS_STATEFULSET). Pods also run without a StatefulSet after
`kubectl delete --cascade=orphan`, and the new one replaces them in the same way.
*/}}
{{- define "bleepstore.checkPods" -}}
{{- $root := first . -}}
{{- $isRunning := last . -}}
{{- $down := list -}}
{{- range until (index . 1 | int) -}}
  {{- $name := printf "%s-%d" (include "bleepstore.name" $root) . -}}
  {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $name -}}
  {{- $isReady := false -}}
  {{- if and $pod (not $pod.metadata.deletionTimestamp) -}}
    {{- $isRunning = true -}}
    {{- range dig "status" "conditions" list $pod -}}
      {{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True")) -}}
    {{- end -}}
  {{- end -}}
  {{- if not $isReady }}{{ $down = append $down $name }}{{ end -}}
{{- end -}}
{{- if and $isRunning $down -}}
  {{- fail (printf "rollout: an upgrade would stop another node while %s %s not ready, and the cluster could lose its majority; wait, or if this upgrade is the fix, add `--set rollout=manual` and then delete the broken pod; see \"Upgrade while a pod is down\" in docs/operate/kubernetes.md" (join ", " $down) (eq (len $down) 1 | ternary "is" "are")) -}}
{{- end -}}
{{- end }}

{{/* Argument: (list $ SPEC), with the claim template of the existing StatefulSet. */}}
{{- define "bleepstore.checkClaimTemplate" -}}
{{- $values := (first .).Values.persistence -}}
{{- $spec := last . -}}
{{- $existing := dict "storageClass" ($spec.storageClassName | default "") "accessMode" (first $spec.accessModes) -}}
{{- range $name, $value := $existing -}}
  {{- if ne $value (get $values $name) -}}
    {{- fail (printf "persistence.%s: the volumes have %q, which cannot be changed; keep this value" $name $value) -}}
  {{- end -}}
{{- end -}}
{{- $size := $spec.resources.requests.storage -}}
{{- if ne (include "bleepstore.bytes" $size) (include "bleepstore.bytes" $values.size) -}}
  {{- fail (printf "persistence.size: the StatefulSet has %s; keep this value, or see \"Enlarge the volumes\" in docs/operate/kubernetes.md" $size) -}}
{{- end -}}
{{- end }}

{{/* A size in bytes. Kubernetes stores 1024Gi as 1Ti. */}}
{{- define "bleepstore.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15
  "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .)) | ceil | int64 -}}
{{- end }}

{{/*
Refuses a Secret that lacks an entry, before a running pod is replaced. A Secret that is missing, or that belongs to
this release through a parent chart, may still be written. Kubernetes then reports the cause in the pod's events.
*/}}
{{- define "bleepstore.checkSecrets" -}}
{{- range $name, $keys := include "bleepstore.secretEntries" . | fromYaml -}}
  {{- $secret := lookup "v1" "Secret" $.Release.Namespace $name -}}
  {{- if and $secret (ne (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $secret) $.Release.Name) -}}
    {{- range $keys -}}
      {{- $value := dig "data" . "" $secret | b64dec -}}
      {{- $isKeyFile := eq (printf "/secrets/%s/%s" $name .) (include "bleepstore.secretFile" (list $ $.Values.secrets.keyFile)) -}}
      {{- if not $value -}}
        {{- fail (printf "the Secret %s has no value for %s, and the chart does not generate one; add it, or correct `secrets` or `users`" $name .) -}}
      {{- else if and $isKeyFile (not (regexMatch "\\S.{30,}\\S" $value)) -}}
        {{- fail (printf "the Secret %s: %s must contain a line of at least 32 characters" $name .) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}
