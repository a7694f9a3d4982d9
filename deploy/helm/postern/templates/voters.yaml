{{/*
These objects refuse an upgrade or a rollback that would leave a voter without a pod.

A rollback renders nothing. It runs the hooks that were rendered for the revision to which it returns. Each revision
therefore carries a Job that compares its own pods with the voters that the cluster has when the Job runs.
*/}}

{{- $name := print .Release.Name "-node" }}
{{- $planned := include "postern.nodeIDs" (list . (include "postern.nodeCount" .)) }}
# The Job of a rollback reads the nodes of the revision that is still running from this ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "postern.metadata" (list . "node") | nindent 2 }}
data:
  ids: {{ $planned }}

{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- $current := dict
  "upgrade" (dict "value" (include "postern.nodeIDs" (list . $running)))
  "rollback" (dict "valueFrom" (dict "configMapKeyRef" (dict "name" $name "key" "ids" "optional" true))) }}
{{- range $operation, $source := $current }}
{{- $hook := dict
  "helm.sh/hook" (print "pre-" $operation)
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
  "helm.sh/hook-output-log-policy" "hook-failed" }}
{{- $args := concat (list "admin" "peers" "check") (splitList "," $planned) }}
{{- $env := list (set $source "name" "POSTERN_CURRENT_NODES") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-voters-{{ $operation }}
  {{- include "postern.metadata" (list $ "voters" $hook) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- include "postern.jobPod" (dict "root" $ "role" "voters" "args" $args "env" $env) | nindent 4 }}
{{- end }}
