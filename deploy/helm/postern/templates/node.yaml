{{- $role := list . "node" }}
{{- $api := printf "%s-api" .Release.Name }}
{{- $qualified := printf "%s.%s" $api .Release.Namespace }}
{{- $names := list "localhost" $api $qualified (print $qualified ".svc") (print $qualified ".svc." .Values.clusterDomain) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $.Release.Name }}-node
  {{- include "postern.metadata" $role | nindent 2 }}
spec:
  replicas: {{ include "postern.nodeCount" . }}
  serviceName: {{ .Release.Name }}-node
  # No node is ready before a majority runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "postern.selector" $role | nindent 6 }}
  template:
    metadata:
      {{- include "postern.roleMetadata" $role | nindent 6 }}
    spec:
      {{- include "postern.rolePod" $role | nindent 6 }}
      {{- if include "postern.restoring" . }}
      {{- if .Release.IsUpgrade }}
      {{- fail "restore.file works only in helm install. To finish a restore, upgrade with --set restore.file=" }}
      {{- end }}
      # The other nodes join this node later, so the claim needs to be mounted on only one machine. The restore fails
      # if the volume already contains data.
      initContainers:
        - name: restore
          {{- include "postern.container" . | nindent 10 }}
          args:
            - admin
            - snapshot
            - restore
            - {{ print "/backups/" .Values.restore.file | quote }}
            - --data=/data
            - --id={{ .Release.Name }}-node-0
            - --peers={{ include "postern.peers" . | splitList "," | first }}
            {{- range .Values.restore.extraArgs }}
            - {{ quote . }}
            {{- end }}
          resources: {{ toJson .Values.node.resources }}
          volumeMounts:
            - {name: backups, mountPath: /backups, readOnly: true}
            - {name: data, mountPath: /data}
      {{- end }}
      containers:
        - name: node
          {{- include "postern.roleContainer" $role | nindent 10 }}
          args:
            - server
            - --id=$(POD_NAME)
            - --keys=/keys
            - --listen-admin=0.0.0.0:4782
            - --data=/data
            - --addresses=as-is
            - --listen-api=0.0.0.0:4780
            - --listen-grpc=0.0.0.0:4781
            - --advertise=$(POD_NAME).{{ include "postern.nodeDomain" . }}:4781
            - --api-names={{ concat $names .Values.node.apiNames | join "," }}
            - --peers={{ include "postern.peers" . }}
            - --join={{ include "postern.servers" . }}
            {{- range .Values.node.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: admin, containerPort: 4782}
            - {name: api, containerPort: 4780}
            - {name: grpc, containerPort: 4781}
          volumeMounts:
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.node.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.node.storage }}}
---
# The nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-node
  {{- include "postern.metadata" $role | nindent 2 }}
spec:
  selector:
    {{- include "postern.selector" $role | nindent 4 }}
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - {name: grpc, port: 4781, targetPort: grpc}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-api
  {{- include "postern.metadata" (append $role .Values.node.serviceAnnotations) | nindent 2 }}
spec:
  selector:
    {{- include "postern.selector" $role | nindent 4 }}
  type: {{ .Values.node.serviceType }}
  ports:
    - {name: api, port: 4780, targetPort: api}
