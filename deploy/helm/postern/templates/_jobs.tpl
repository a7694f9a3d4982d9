{{/*
postern.jobPod is the pod template of a Job. It takes a map with the root context, the role, the container's args and,
optionally, more env, a serviceAccount and a claim that is mounted at /backups. A pod without a service account gets the
credentials for the AWS-compatible API instead.
*/}}
{{- define "postern.jobPod" -}}
{{- $root := .root }}
{{- $values := $root.Values.jobs | default dict }}
{{- $labels := include "postern.labels" (list $root .role) | fromYaml -}}
metadata:
  labels:
    {{- include "postern.strings" (list $values.podLabels $labels) | nindent 4 }}
  annotations:
    {{- include "postern.strings" (list $values.podAnnotations) | nindent 4 }}
spec:
  {{- include "postern.pod" $root | nindent 2 }}
  restartPolicy: Never
  nodeSelector: {{ toJson $root.Values.node.nodeSelector }}
  tolerations: {{ toJson $root.Values.node.tolerations }}
  {{- with $values.affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  {{- with $values.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  {{- if .serviceAccount }}
  serviceAccountName: {{ .serviceAccount }}
  {{- else }}
  automountServiceAccountToken: false
  volumes:
    - name: ca
      secret:
        secretName: {{ $root.Release.Name }}-edge
        items: [{key: ca.pem, path: ca.pem}]
    {{- with .claim }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ quote . }}}
    {{- end }}
  {{- end }}
  containers:
    - name: {{ .role }}
      {{- include "postern.container" $root | nindent 6 }}
      args: {{ toJson .args }}
      resources: {{ toJson $root.Values.node.resources }}
      terminationMessagePolicy: FallbackToLogsOnError
      {{- $env := concat (.env | default list) ($values.env | default list) }}
      {{- if not .serviceAccount }}
      {{- $env = concat (include "postern.clientEnv" $root | fromYamlArray) $env }}
      volumeMounts:
        - {name: ca, mountPath: /ca, readOnly: true}
        {{- if .claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
      {{- end }}
      {{- with $env }}
      env: {{ toJson . }}
      {{- end }}
      {{- with $values.envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
{{- end }}

{{/* postern.clientEnv lets a command call the AWS-compatible API. Without the access key, the command reports the error. */}}
{{- define "postern.clientEnv" -}}
{{- $secret := (.Values.jobs).accessKeySecret | default (print .Release.Name "-client") -}}
- {name: AWS_ENDPOINT_URL, value: "https://{{ .Release.Name }}-api.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:4780"}
- {name: AWS_CA_BUNDLE, value: /ca/ca.pem}
- name: AWS_ACCESS_KEY_ID
  valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: access-key-id, optional: true}}
- name: AWS_SECRET_ACCESS_KEY
  valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: secret-access-key, optional: true}}
{{- end }}

{{/* postern.keysJob takes the root context and a subcommand of `postern admin keys`, and returns a Job's spec. */}}
{{- define "postern.keysJob" -}}
{{- $root := first . }}
{{- $args := list "admin" "keys" (last .) (print "--kubernetes-secrets=" $root.Release.Name) }}
{{- $account := print $root.Release.Name "-keys-" (last .) -}}
backoffLimit: 3
template:
  {{- include "postern.jobPod" (dict "root" $root "role" "keys" "args" $args "serviceAccount" $account) | nindent 2 }}
{{- end }}
