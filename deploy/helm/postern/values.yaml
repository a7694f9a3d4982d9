image:
  # Required. The repository to which you pushed the image of `make packages`, such as registry.example.com/postern.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  # A digest, such as sha256:6c3c..., takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # For example, [{name: registry-login}].
  pullSecrets: []

# One unused address of the Service range for each VPC endpoint. Each address becomes the cluster IP of a Service in
# front of the edges. Create the endpoint with the same address. Without an address, the edges serve only public APIs.
endpoints: []

# What edges and DNS servers do when they cannot reach any node:
#   deny   They stop serving after maxStaleness. A vanished pod blocks `postern wait` for as long.
#   serve  They keep serving their last configuration. A vanished pod blocks `postern wait` until you remove its place.
withoutControlPlane: deny
maxStaleness: 5m

# Every object and pod gets these labels, and every object gets these annotations.
commonLabels: {}
commonAnnotations: {}

clusterDomain: cluster.local

# A stopping pod keeps serving for this long, so that Services stop sending connections to it first.
drainSeconds: 5

keys:
  # A Job creates the Secrets during `helm install`. Set this value to false if you create the Secrets yourself.
  create: true
  # A CronJob renews the credentials of edges and DNS servers, which last a year. An empty schedule omits the CronJob.
  renewSchedule: "0 3 1 * *"

backup:
  # The name of an existing PersistentVolumeClaim. Setting it enables the backups.
  claim: ""
  # An empty schedule omits the CronJob.
  schedule: "0 2 * * *"
  # The number of backups to keep.
  keep: 14

restore:
  # A file in backup.claim, such as latest.snapshot. `helm install` then starts only one node, from that backup.
  file: ""
  # More flags of `postern admin snapshot restore`.
  extraArgs: []

networkPolicy:
  # The policies restrict only incoming connections. Only the release's pods can reach the nodes' gRPC port.
  enabled: false
  # Each list holds the peers of an ingress rule, such as [{namespaceSelector: {matchLabels: {team: a}}}]. An empty list
  # allows everyone.
  # These peers can reach the AWS-compatible API.
  apiFrom: []
  # These peers can reach the edges and DNS servers. Include the DNS of Kubernetes.
  clientsFrom: []
  # These peers can read the metrics.
  metricsFrom: []

metrics:
  # All pods have prometheus.io annotations. The Prometheus Operator needs a PodMonitor instead.
  podMonitor: false
  podMonitorLabels: {}

node:
  # 3 or 5. To go from 5 to 3, first remove the last two nodes with `postern admin peers remove`.
  replicas: 3
  storage: 10Gi
  # The default is the default storage class.
  storageClass: ""
  # More host names and addresses for the certificate of the AWS-compatible API.
  apiNames: []
  # The type of the Service for the AWS-compatible API.
  serviceType: ClusterIP
  # More flags of `postern server`, such as [--no-strict].
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  # The remaining values exist for edge and dns too. The annotations go to the Service that clients use.
  serviceAnnotations: {}
  podAnnotations: {}
  podLabels: {}
  # For example, [{name: TZ, value: UTC}].
  env: []
  envFrom: []
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  # Each kind of affinity that you set replaces the chart's. The chart sets podAntiAffinity, to spread across machines.
  affinity: {}
  # A list replaces the chart's preference for different zones.
  topologySpreadConstraints: []

edge:
  # Set this value to null if an autoscaler manages the Deployment.
  replicas: 2
  # How long a stopping edge may take to finish its requests in flight. The pod's grace period follows this value.
  drainTimeoutSeconds: 40
  # The type of the Service for public APIs.
  serviceType: ClusterIP
  # More flags of `postern edge`, such as [--api-log=-].
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  serviceAnnotations: {}
  podAnnotations: {}
  podLabels: {}
  env: []
  envFrom: []
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []

dns:
  replicas: 2
  # The address to which the DNS of Kubernetes forwards. By default, Kubernetes chooses the address.
  clusterIP: ""
  # More flags of `postern dns`.
  extraArgs: []
  resources:
    requests: {cpu: 50m, memory: 64Mi}
  serviceAnnotations: {}
  podAnnotations: {}
  podLabels: {}
  env: []
  envFrom: []
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []

# These values apply to the Jobs for keys, backups and the check of the voters. The Jobs also use node.resources,
# node.nodeSelector and node.tolerations.
jobs:
  # A Secret with the keys access-key-id and secret-access-key, for backups and the check. The default is the Secret
  # RELEASE-client, which contains the root user's first access key.
  accessKeySecret: ""
  podAnnotations: {}
  podLabels: {}
  env: []
  envFrom: []
  priorityClassName: ""
  affinity: {}
