{{/*
The Job creates the Secrets, so the keys never pass through Helm, and no upgrade, rollback or uninstall changes them.
Helm deletes the Job and its permissions when the Job has succeeded.
*/}}
{{- define "postern.hookMetadata" -}}
name: {{ .Release.Name }}-keys-create
{{- $hook := dict "helm.sh/hook" "pre-install" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{ include "postern.metadata" (list . "keys" $hook) }}
{{- end }}

{{- if .Values.keys.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "postern.hookMetadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "postern.hookMetadata" . | nindent 2 }}
rules:
  # Kubernetes cannot restrict the verb create to names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      {{- range list "node" "edge" "dns" "client" }}
      - {{ $.Release.Name }}-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "postern.hookMetadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-keys-create}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-keys-create, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "postern.hookMetadata" . | nindent 2 }}
    helm.sh/hook-weight: "1"
spec:
  {{- include "postern.keysJob" (list . "create") | nindent 2 }}
{{- end }}
