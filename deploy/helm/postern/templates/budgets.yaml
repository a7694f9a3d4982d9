{{- range list "node" "edge" "dns" }}
{{- $role := list $ . }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-{{ . }}
  labels:
    {{- include "postern.labels" $role | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "postern.selector" $role | nindent 6 }}
{{- end }}
