{{/*
Templates that describe one role take a list of the root context and the role: node, edge, dns, or the name of a Job.

`helm upgrade --reuse-values` omits the values that an earlier chart lacked, so templates must tolerate missing values.
*/}}

{{- define "postern.selector" -}}
app.kubernetes.io/name: postern
app.kubernetes.io/instance: {{ (first .).Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* postern.strings merges a list of maps into a map of strings. Later maps take precedence. */}}
{{- define "postern.strings" -}}
{{- $all := dict }}
{{- range . }}
{{- range $key, $value := . }}
{{- $_ := set $all $key (toString $value) }}
{{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- define "postern.labels" -}}
{{- $root := first . }}
{{- $manager := dict "app.kubernetes.io/managed-by" $root.Release.Service }}
{{- include "postern.strings" (list $root.Values.commonLabels $manager (include "postern.selector" . | fromYaml)) }}
{{- end }}

{{/* postern.metadata holds an object's labels and annotations. Maps of more annotations can follow the role. */}}
{{- define "postern.metadata" -}}
labels:
  {{- include "postern.labels" (slice . 0 2) | nindent 2 }}
{{- with include "postern.strings" (prepend (slice . 2) (first .).Values.commonAnnotations) | fromYaml }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* postern.restoring is not empty while the release runs only the node that starts from a backup. */}}
{{- define "postern.restoring" -}}
{{ (.Values.restore).file | default "" }}
{{- end }}

{{/* postern.nodeCount is the number of the nodes' pods. */}}
{{- define "postern.nodeCount" -}}
{{ if include "postern.restoring" . }}1{{ else }}{{ .Values.node.replicas }}{{ end }}
{{- end }}

{{/* postern.nodeIDs takes the root context and a number, and lists the ids of that many nodes. */}}
{{- define "postern.nodeIDs" -}}
{{- range $i := until (int (last .)) -}}
{{ if $i }},{{ end }}{{ (first $).Release.Name }}-node-{{ $i }}
{{- end }}
{{- end }}

{{/* postern.drainTimeout is the number of seconds that a stopping edge has for its requests in flight. */}}
{{- define "postern.drainTimeout" -}}
{{ .Values.edge.drainTimeoutSeconds | default 40 | int }}
{{- end }}

{{/* postern.keepsServing is not empty if edges and DNS servers keep serving without a control plane. */}}
{{- define "postern.keepsServing" -}}
{{ if eq (.Values.withoutControlPlane | default "deny") "serve" }}true{{ end }}
{{- end }}

{{/* postern.cacheArgs holds the flags that decide what an edge or DNS server does without a control plane. */}}
{{- define "postern.cacheArgs" -}}
{{- if include "postern.keepsServing" . -}}
- --data=/data
- --leave
{{- else -}}
- --ephemeral
- --max-staleness={{ .Values.maxStaleness }}
{{- end }}
{{- end }}

{{/* postern.nodeDomain is the domain under which the headless Service names each node. */}}
{{- define "postern.nodeDomain" -}}
{{ .Release.Name }}-node.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* postern.servers lists the gRPC addresses of all nodes. */}}
{{- define "postern.servers" -}}
{{- range $i := until (int .Values.node.replicas) -}}
{{ if $i }},{{ end }}{{ $.Release.Name }}-node-{{ $i }}.{{ include "postern.nodeDomain" $ }}:4781
{{- end }}
{{- end }}

{{/* postern.peers lists the same addresses, each with its node's id. */}}
{{- define "postern.peers" -}}
{{- range $i, $address := splitList "," (include "postern.servers" .) -}}
{{ if $i }},{{ end }}{{ $.Release.Name }}-node-{{ $i }}={{ $address }}
{{- end }}
{{- end }}

{{/*
postern.endpointPort names an edge's port after an endpoint's address. While an upgrade changes the list of endpoints,
one port number can belong to different endpoints in old and new pods, so Services must select the port by name.
*/}}
{{- define "postern.endpointPort" -}}
vpce-{{ range splitList "." . }}{{ printf "%02x" (atoi .) }}{{ end }}
{{- end }}

{{/*
postern.endpointService names the Service of an endpoint. Its argument is a list of the root and the endpoint's address.
A name that would exceed the limit of 63 characters ends with the shorter name of the endpoint's port instead.
*/}}
{{- define "postern.endpointService" -}}
{{- $release := (first .).Release.Name }}
{{- $name := printf "%s-endpoint-%s" $release (replace "." "-" (last .)) }}
{{- if le (len $name) 63 }}{{ $name }}{{ else }}{{ trunc 49 $release }}-{{ include "postern.endpointPort" (last .) }}{{ end }}
{{- end }}
