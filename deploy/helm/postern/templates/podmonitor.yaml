{{- if .Values.metrics.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "postern.strings" (list .Values.commonLabels .Values.metrics.podMonitorLabels) | nindent 4 }}
  annotations:
    {{- include "postern.strings" (list .Values.commonAnnotations) | nindent 4 }}
spec:
  # The alert rules in deploy/prometheus expect job="postern".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: postern
      app.kubernetes.io/instance: {{ .Release.Name }}
  podMetricsEndpoints:
    - port: admin
{{- end }}
