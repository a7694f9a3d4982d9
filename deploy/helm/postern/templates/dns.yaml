{{- $role := list . "dns" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-dns
  {{- include "postern.metadata" $role | nindent 2 }}
spec:
  replicas: {{ .Values.dns.replicas }}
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
        - name: dns
          {{- include "postern.roleContainer" $role | nindent 10 }}
          args:
            - dns
            - --id=$(POD_NAME)
            - --keys=/keys
            - --listen-admin=0.0.0.0:4782
            {{- include "postern.cacheArgs" . | nindent 12 }}
            - --servers={{ include "postern.servers" . }}
            - --listen-dns=$(POD_IP):4753
            {{- range .Values.dns.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: admin, containerPort: 4782}
            - {name: dns, containerPort: 4753, protocol: UDP}
            - {name: dns-tcp, containerPort: 4753, protocol: TCP}
          volumeMounts:
            - {name: keys, mountPath: /keys, readOnly: true}
            {{- if include "postern.keepsServing" . }}
            - {name: data, mountPath: /data}
            {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-dns
  {{- include "postern.metadata" (append $role .Values.dns.serviceAnnotations) | nindent 2 }}
spec:
  selector:
    {{- include "postern.selector" $role | nindent 4 }}
  {{- with .Values.dns.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  ports:
    - {name: dns, port: 53, targetPort: dns, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
