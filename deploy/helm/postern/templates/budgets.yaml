{{- range list "node" "edge" "dns" }}
{{- $role := list $ . }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-{{ . }}
  {{- include "postern.metadata" $role | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "postern.selector" $role | nindent 6 }}
{{- end }}
