{{- if .Values.keys.renewSchedule }}
{{- $name := print .Release.Name "-keys-renew" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "postern.metadata" (list . "keys") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "postern.metadata" (list . "keys") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames: [{{ .Release.Name }}-node]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, patch]
    resourceNames: [{{ .Release.Name }}-edge, {{ .Release.Name }}-dns, {{ .Release.Name }}-client]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "postern.metadata" (list . "keys") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  {{- include "postern.metadata" (list . "keys") | nindent 2 }}
spec:
  schedule: {{ quote .Values.keys.renewSchedule }}
  concurrencyPolicy: Replace
  jobTemplate:
    spec:
      {{- include "postern.keysJob" (list . "renew") | nindent 6 }}
{{- end }}
