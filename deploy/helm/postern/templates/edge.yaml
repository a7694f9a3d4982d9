{{- range .Values.edge.extraArgs }}
{{- if hasPrefix "--drain-timeout" (toString .) }}
{{- fail "set edge.drainTimeoutSeconds instead of --drain-timeout, so that the pod's grace period allows that time" }}
{{- end }}
{{- end }}
{{- $role := list . "edge" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-edge
  {{- include "postern.metadata" $role | nindent 2 }}
spec:
  {{- if not (kindIs "invalid" .Values.edge.replicas) }}
  replicas: {{ .Values.edge.replicas }}
  {{- end }}
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "postern.selector" $role | nindent 6 }}
  template:
    metadata:
      {{- include "postern.roleMetadata" $role | nindent 6 }}
    spec:
      {{- include "postern.rolePod" $role | nindent 6 }}
      containers:
        - name: edge
          {{- include "postern.roleContainer" $role | nindent 10 }}
          args:
            - edge
            - --id=$(POD_NAME)
            - --keys=/keys
            - --listen-admin=0.0.0.0:4782
            {{- include "postern.cacheArgs" . | nindent 12 }}
            - --servers={{ include "postern.servers" . }}
            - --az=none
            # The edge reports this port of the Services to the cluster, and does not bind it.
            - --edge-port=443
            - --listen-public=$(POD_IP):8443
            {{- range $i, $address := .Values.endpoints }}
            - --endpoint-listener=$(POD_IP):{{ add 9000 $i }}={{ $address }}
            {{- end }}
            {{- range .Values.edge.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: admin, containerPort: 4782}
            - {name: public, containerPort: 8443}
            {{- range $i, $address := .Values.endpoints }}
            - {name: {{ include "postern.endpointPort" $address }}, containerPort: {{ add 9000 $i }}}
            {{- end }}
          volumeMounts:
            - {name: keys, mountPath: /keys, readOnly: true}
            {{- if include "postern.keepsServing" . }}
            - {name: data, mountPath: /data}
            {{- end }}
            - {name: scratch, mountPath: /tmp}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-public
  {{- include "postern.metadata" (append $role .Values.edge.serviceAnnotations) | nindent 2 }}
spec:
  selector:
    {{- include "postern.selector" $role | nindent 4 }}
  type: {{ .Values.edge.serviceType }}
  {{- if ne .Values.edge.serviceType "ClusterIP" }}
  # Policies need the address of the client, which the default policy replaces.
  externalTrafficPolicy: Local
  {{- end }}
  ports:
    - {name: https, port: 443, targetPort: public}
{{- range .Values.endpoints }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "postern.endpointService" (list $ .) }}
  {{- include "postern.metadata" $role | nindent 2 }}
spec:
  selector:
    {{- include "postern.selector" $role | nindent 4 }}
  clusterIP: {{ . }}
  ports:
    - {name: https, port: 443, targetPort: {{ include "postern.endpointPort" . }}}
{{- end }}
