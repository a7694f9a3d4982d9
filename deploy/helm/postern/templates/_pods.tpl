{{/* postern.pod holds the fields that every pod has. */}}
{{- define "postern.pod" -}}
# Service links would set variables such as POSTERN_EDGE_PORT, which Postern reads as flags.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{/* postern.container holds the fields that every container has. */}}
{{- define "postern.container" -}}
{{- $repository := required "set image.repository to the repository of Postern's image" .Values.image.repository -}}
{{- if .Values.image.digest -}}
image: "{{ $repository }}@{{ .Values.image.digest }}"
{{- else -}}
image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
{{- end }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* postern.roleMetadata is the metadata of a role's pods. */}}
{{- define "postern.roleMetadata" -}}
{{- $values := get (first .).Values (last .) -}}
labels:
  {{- include "postern.strings" (list $values.podLabels (include "postern.labels" . | fromYaml)) | nindent 2 }}
annotations:
  {{- $metrics := dict "prometheus.io/scrape" "true" "prometheus.io/port" "4782" }}
  {{- include "postern.strings" (list $metrics $values.podAnnotations) | nindent 2 }}
{{- end }}

{{/* postern.rolePod holds the fields that the pods of nodes, edges and DNS servers share. */}}
{{- define "postern.rolePod" -}}
{{- $root := first . }}
{{- $values := get $root.Values (last .) -}}
{{ include "postern.pod" $root }}
automountServiceAccountToken: false
{{- /* An edge needs up to 20 seconds after its drain to leave. A node finishes the integrations that it runs for edges. */}}
{{- $stopSeconds := dict "edge" (add (include "postern.drainTimeout" $root) 20) "node" 60 "dns" 25 }}
terminationGracePeriodSeconds: {{ add $root.Values.drainSeconds (get $stopSeconds (last .)) }}
{{- with $values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
{{- $selector := dict "matchLabels" (include "postern.selector" . | fromYaml) }}
{{- /* Unlike spread constraints, this preference also works on machines without a zone label. */}}
{{- $machines := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector) }}
{{- $affinity := dict "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list $machines)) }}
{{- range $kind, $rules := $values.affinity }}
{{- $_ := set $affinity $kind $rules }}
{{- end }}
affinity: {{ toJson $affinity }}
{{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "labelSelector" $selector }}
{{- $zones = merge $zones (dict "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway") }}
topologySpreadConstraints: {{ $values.topologySpreadConstraints | default (list $zones) | toJson }}
volumes:
  - name: keys
    secret:
      secretName: {{ $root.Release.Name }}-{{ last . }}
      defaultMode: 0440
  {{- if eq (last .) "edge" }}
  # An edge writes temporary files only if its buffered bodies exceed --body-memory.
  - name: scratch
    emptyDir: {}
  {{- end }}
  {{- if and (ne (last .) "node") (include "postern.keepsServing" $root) }}
  # The cached snapshot lets a container restart without a control plane.
  - name: data
    emptyDir: {}
  {{- end }}
  {{- if and (eq (last .) "node") (include "postern.restoring" $root) }}
  - name: backups
    persistentVolumeClaim:
      claimName: {{ required "restore.file requires backup.claim" ($root.Values.backup).claim | quote }}
  {{- end }}
{{- end }}

{{/* postern.roleContainer holds the fields that the containers of nodes, edges and DNS servers share. */}}
{{- define "postern.roleContainer" -}}
{{- $root := first . }}
{{- $values := get $root.Values (last .) -}}
{{ include "postern.container" $root }}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
  {{- if eq (last .) "edge" }}
  - {name: POSTERN_DRAIN_TIMEOUT, value: {{ include "postern.drainTimeout" $root }}s}
  {{- end }}
  {{- range $values.env }}
  - {{ toJson . }}
  {{- end }}
{{- with $values.envFrom }}
envFrom: {{ toJson . }}
{{- end }}
resources: {{ toJson $values.resources }}
startupProbe:
  httpGet: {path: /livez, port: admin}
  periodSeconds: 1
  timeoutSeconds: 5
  failureThreshold: 600
livenessProbe:
  httpGet: {path: /livez, port: admin}
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: admin}
  periodSeconds: 2
  timeoutSeconds: 5
lifecycle:
  preStop:
    sleep: {seconds: {{ $root.Values.drainSeconds }}}
{{- end }}
