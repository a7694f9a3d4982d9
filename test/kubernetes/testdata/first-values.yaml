# These are the defaults of the first released chart.
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
endpoints: []
maxStaleness: 5m
clusterDomain: cluster.local
drainSeconds: 5
keys:
  create: true
  renewSchedule: "0 3 1 * *"
metrics:
  podMonitor: false
  podMonitorLabels: {}
node:
  replicas: 3
  storage: 10Gi
  storageClass: ""
  apiNames: []
  serviceType: ClusterIP
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
edge:
  replicas: 2
  serviceType: ClusterIP
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
dns:
  replicas: 2
  clusterIP: ""
  extraArgs: []
  resources:
    requests: {cpu: 50m, memory: 64Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
