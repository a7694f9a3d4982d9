{{- if .Values.metrics.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.metrics.podMonitorLabels }}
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
