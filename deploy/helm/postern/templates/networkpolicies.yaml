{{- if (.Values.networkPolicy).enabled }}
{{- $policy := .Values.networkPolicy }}
{{- $release := dict "podSelector" (dict "matchLabels" (dict
  "app.kubernetes.io/name" "postern"
  "app.kubernetes.io/instance" .Release.Name)) }}
{{- range list "node" "edge" "dns" }}
{{- $role := list $ . }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $.Release.Name }}-{{ . }}
  {{- include "postern.metadata" $role | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "postern.selector" $role | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The release's own pods can reach every port.
    - from: [{{ toJson $release }}]
    - ports: [{port: admin}]
      {{- with $policy.metricsFrom }}
      from: {{ toJson . }}
      {{- end }}
    - ports:
        {{- if eq . "node" }}
        - {port: api}
        {{- else if eq . "edge" }}
        - {port: public}
        {{- range $.Values.endpoints }}
        - {port: {{ include "postern.endpointPort" . }}}
        {{- end }}
        {{- else }}
        - {port: dns, protocol: UDP}
        - {port: dns-tcp, protocol: TCP}
        {{- end }}
      {{- with ternary $policy.apiFrom $policy.clientsFrom (eq . "node") }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
{{- end }}
