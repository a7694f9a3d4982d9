image:
  # Required. The repository to which you pushed the image of `make packages`, such as registry.example.com/postern.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # For example, [{name: registry-login}].
  pullSecrets: []

# One unused address of the Service range for each VPC endpoint. Each address becomes the cluster IP of a Service in
# front of the edges. Create the endpoint with the same address. Without an address, the edges serve only public APIs.
endpoints: []

# Edges and DNS servers stop serving after this long without a node. A vanished pod blocks `postern wait` for as long.
maxStaleness: 5m

clusterDomain: cluster.local

# A stopping pod keeps serving for this long, so that Services stop sending connections to it first.
drainSeconds: 5

keys:
  # A Job creates the Secrets during `helm install`. Set this value to false if you create the Secrets yourself.
  create: true
  # A CronJob renews the credentials of edges and DNS servers, which last a year. An empty schedule omits the CronJob.
  renewSchedule: "0 3 1 * *"

metrics:
  # All pods have prometheus.io annotations. The Prometheus Operator needs a PodMonitor instead.
  podMonitor: false
  podMonitorLabels: {}

node:
  # Choose 3 or 5 before you install the chart.
  replicas: 3
  storage: 10Gi
  # The default is the default storage class.
  storageClass: ""
  # More host names and addresses for the certificate of the AWS-compatible API.
  apiNames: []
  # The type of the Service for the AWS-compatible API.
  serviceType: ClusterIP
  # More flags of `postern server`, such as [--strict].
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

edge:
  # Set this value to null if an autoscaler manages the Deployment.
  replicas: 2
  # The type of the Service for public APIs.
  serviceType: ClusterIP
  # More flags of `postern edge`, such as [--api-log=-].
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

dns:
  replicas: 2
  # The address to which the DNS of Kubernetes forwards. By default, Kubernetes chooses the address.
  clusterIP: ""
  # More flags of `postern dns`.
  extraArgs: []
  resources:
    requests: {cpu: 50m, memory: 64Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
