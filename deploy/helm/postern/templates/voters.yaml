{{/*
These objects refuse an upgrade or a rollback that would leave a voter without a pod.

A rollback renders nothing. It runs the hooks that were rendered for the revision to which it returns. Each revision
therefore carries a Job that compares its own pods with the voters that the cluster has when the Job runs.
*/}}

{{/* postern.hasAdmissionPolicy is not empty if the release needs protection from revisions that have no such Job. */}}
{{- define "postern.hasAdmissionPolicy" -}}
{{- $setting := .Values.node.admissionPolicy | default "auto" }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Release.Name "-node") }}
{{- $grows := eq (dig "spec" "replicas" 0 $live | int) 3 }}
{{- $hasGrown := dig "metadata" "annotations" "postern/admission-policy" "" $live }}
{{- if or (eq $setting "always") (and (eq $setting "auto") (eq (int .Values.node.replicas) 5) (or $grows $hasGrown)) -}}
true
{{- end }}
{{- end }}

{{/* postern.voterAnnotations holds the annotations of the StatefulSet. */}}
{{- define "postern.voterAnnotations" -}}
postern/checked-replicas: {{ include "postern.nodeCount" . | quote }}
{{- if include "postern.hasAdmissionPolicy" . }}
postern/admission-policy: "true"
{{- end }}
{{- end }}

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

{{- if include "postern.hasAdmissionPolicy" . }}
{{- $policy := print .Release.Namespace "." $name }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  {{- include "postern.metadata" (list . "voters") | nindent 2 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets], resourceNames: [{{ $name }}]}
  validations:
    - expression: >-
        object.spec.replicas >= oldObject.spec.replicas ||
        object.metadata.?annotations[?'postern/checked-replicas'].orValue('') == string(object.spec.replicas)
      message: >-
        this change has not checked that every voter keeps its pod. First remove the last nodes with
        `postern admin peers remove`, and reduce node.replicas with `helm upgrade`
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  {{- include "postern.metadata" (list . "voters") | nindent 2 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
