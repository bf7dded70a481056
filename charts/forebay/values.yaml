# Values of the chart. Each is described in the comment above it; README.md is made from these comments.

# Replaces the chart's name in the names of objects.
nameOverride: ""
# Replaces the whole name of the operator's objects.
fullnameOverride: ""
# Labels that every object of this chart gets beside its own.
commonLabels: {}

# Namespaces in which resources are run. The operator gets a Role in each, Secrets included; the namespaces have to exist.
# Empty: the namespace of the release.
namespaces: []
# Watch the resources of every namespace, by a ClusterRole without Secrets. Resources in a namespace that is not listed
# above are told so by a condition; they are not run.
clusterWide: false

# Image of the operator and of all that it runs.
image:
  # Where it is, without tag or digest.
  repository: localhost/forebay
  # Its tag. Empty: the chart's appVersion.
  tag: ""
  # Its digest, as `sha256:…`, which then counts instead of the tag.
  digest: ""
  # When nodes pull it: `Always`, `IfNotPresent` or `Never`.
  pullPolicy: IfNotPresent
  # Names of Secrets for the registry. They have to be in the release's namespace and in each of `namespaces`.
  pullSecrets: []

# The resources' definitions.
crds:
  # Install and upgrade them with this release. Set to false in all but one release of a cluster.
  enabled: true
  # Keep them, and so all resources, when the release is uninstalled.
  keep: true

# Whether two operators run, one of which works.
leaderElection:
  # Run two replicas that share a Lease; the second takes over when the first is gone. Otherwise one runs alone.
  enabled: false

# The user and groups of the operator's pods and of all pods whose resource sets no `securityContext`: a map with any
# of `runAsUser`, `runAsGroup`, `fsGroup` and `supplementalGroups`. Null: user and group 10001. Use `{}` on OpenShift,
# which assigns them.
podSecurityContext: null

# The operator's own pods.
operator:
  # Their requests and limits. The memory grows with the number of resources: 500 Peerfeeds need some 200 MiB.
  resources:
    requests:
      cpu: 50m
      memory: 128Mi
    limits:
      memory: 512Mi
  # Labels of the nodes that they may run on.
  nodeSelector: {}
  # Taints of nodes that they bear.
  tolerations: []
  # Rules about nodes and other pods.
  affinity: {}
  # Their priority class. Empty: the cluster's default.
  priorityClassName: ""
  # Annotations that they get beside their own.
  podAnnotations: {}

# What the pods of services get. An Outfeed needs to set none of it.
service:
  # Their requests and limits. The memory of a Store is its `spec.memory.limit` instead, and
  # those of an Announcer, a Router and a ConduitNode their `spec.memory`.
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 1Gi
  # Labels of the nodes that they may run on.
  nodeSelector: {}
  # Taints of nodes that they bear.
  tolerations: []
  # Rules about nodes and other pods.
  affinity: {}
  # Their priority class. Empty: the cluster's default.
  priorityClassName: ""
  # Topology spread constraints. The pods' own labels are filled in where `labelSelector` is left out.
  topologySpread: []
  # Storage class of their new volumes; existing ones keep theirs. Empty: the cluster's default.
  storageClass: ""

# What the pods of managed Valkeys get.
valkey:
  # Their requests and limits, without memory, which the operator sets by `spec.managed.memory` of the Spill.
  resources:
    requests:
      cpu: 50m
  # Labels of the nodes that they may run on.
  nodeSelector: {}
  # Taints of nodes that they bear.
  tolerations: []
  # Rules about nodes and other pods.
  affinity: {}
  # Their priority class. Empty: the cluster's default.
  priorityClassName: ""
  # Topology spread constraints. The pods' own labels are filled in where `labelSelector` is left out.
  topologySpread: []
  # Storage class of their new volumes; existing ones keep theirs. Empty: the cluster's default.
  storageClass: ""

# How Compactions run.
spark:
  # Image with Spark and Forebay's jobs.
  image:
    # Where it is, without tag or digest.
    repository: localhost/forebay-spark
    # Its tag. Empty: the chart's appVersion.
    tag: ""
    # Its digest, as `sha256:…`, which then counts instead of the tag.
    digest: ""
    # When nodes pull it: `Always`, `IfNotPresent` or `Never`.
    pullPolicy: IfNotPresent
    # Names of Secrets for the registry. They have to be in each of `namespaces`.
    pullSecrets: []
  # The version of Spark in it.
  version: 4.3.0
  # The account by which drivers make their executors. It is made in each of `namespaces`, with the rights to do so.
  # Empty: named after the release.
  serviceAccount: ""
  # Labels of the nodes that drivers and executors may run on.
  nodeSelector: {}
  # Taints of nodes that they bear.
  tolerations: []
  # Rules about nodes and other pods.
  affinity: {}
  # Their priority class. Empty: the cluster's default.
  priorityClassName: ""

# Who may talk to the operator, and to whom it talks. Services have NetworkPolicies of their own, made by the operator.
networkPolicy:
  # Make a NetworkPolicy for the operator: in to the health port; out to DNS, the API server and the services.
  enabled: true
  # Ports of the API server, as pods reach it.
  apiServerPorts: [443, 6443]

# What is made for Prometheus and Grafana.
monitoring:
  # Labels by which your Prometheus selects ServiceMonitors and PrometheusRules, as `release: prometheus`.
  labels: {}
  # Whether Prometheus is told what to scrape.
  serviceMonitor:
    # Make ServiceMonitors for the operator and for every service, if the cluster knows that kind.
    enabled: true
  # Whether Prometheus is told what to alert about.
  prometheusRule:
    # Make a PrometheusRule with alerts, each with what to do about it. The cluster has to know that kind.
    enabled: false
  # Whether Grafana gets dashboards.
  dashboards:
    # Make a ConfigMap for each dashboard, to be picked up by Grafana's sidecar.
    enabled: false
    # Labels by which the sidecar selects ConfigMaps.
    labels:
      grafana_dashboard: "1"
