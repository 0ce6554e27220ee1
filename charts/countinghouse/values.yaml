# Prefix of object names; the release name when empty. Subcharts of one release each need their own.
fullnameOverride: ""
# Labels of every object, pod and new volume claim.
commonLabels: {}
# Labels of the exchanges' and FIX gateways' claims, instead of commonLabels. They cannot change once installed. Helm
# keeps them by itself; with `helm template` or Argo CD, state them here before you change commonLabels.
claimLabels: null
# Annotations of every pod.
commonAnnotations: {}
# Security context of every pod. Unless empty, it replaces the default, which runs as user and group 65532. For
# OpenShift: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
podSecurityContext: {}

# The image holds /operator, /storagenode, /exchange and /countinghouse.
image:
  # Registry and name.
  repository: countinghouse
  # The chart's appVersion when empty.
  tag: ""
  pullPolicy: IfNotPresent
# Image pull secrets of every pod, those of the release's shards too, such as [{name: registry}].
imagePullSecrets: []

# Namespaces that the operator manages; all when empty. With a list it gets a Role in each (they
# must exist) and one for its lease, but no ClusterRole.
watchNamespaces: []

rbac:
  # Create roles and role bindings.
  create: true

serviceAccount:
  # Create the operator's service account.
  create: true
  # Derived from the release name when empty.
  name: ""
  # For example, for a cloud's workload identity.
  annotations: {}

operator:
  # Run it. One is enough for a cluster: other releases can run an exchange without it.
  enabled: true
  # One is active, the others stand by.
  replicas: 1
  # Image of new shards without spec.image; the chart's image when empty. Existing shards keep theirs.
  storageImage: ""
  # Number of shards reconciled concurrently.
  workers: 4
  # debug, info, warn or error.
  logLevel: info
  # text or json.
  logFormat: json
  # Extra flags.
  extraArgs: []
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  affinity: {}
  tolerations: []
  topologySpreadConstraints: []
  priorityClassName: ""
  podDisruptionBudget:
    # Keep drains from taking away all operators at once; needs two or more replicas.
    enabled: false
  networkPolicy:
    # Allow ingress only to metrics and health, and egress only to DNS, the API server,
    # storage nodes and the exchanges' health.
    enabled: false
    # The API server's real port, behind the kubernetes Service.
    apiServerPort: 6443

metrics:
  service:
    # A Service for the operator's metrics, port 8080. The chart's test needs it.
    enabled: true
    annotations: {}
  # The following need the Prometheus operator's CustomResourceDefinitions.
  serviceMonitor:
    # Scrape the operator.
    enabled: false
    interval: 30s
    labels: {}
  podMonitor:
    # Scrape storage nodes, in all namespaces that are watched, exchanges, writers, gateways, feeds, and the history.
    enabled: false
    interval: 15s
    labels: {}
  prometheusRule:
    # Alerts; docs/repair/README.md has the remedy for each.
    enabled: false
    labels: {}
  dashboard:
    # A ConfigMap with the dashboard, for Grafana's sidecar.
    enabled: false
    labels: {grafana_dashboard: "1"}

# An exchange for the InstrumentShards in the release's namespace. Only one release per
# exchange.cluster can run it.
exchange:
  # Run it.
  enabled: false
  # spec.cluster of the InstrumentShards.
  cluster: countinghouse
  # Let the very first start accept orders before the shards answer. Turn it off afterwards.
  init: false
  # Run a standby, on another node if possible. It takes over when the active exchange is silent
  # or restarts. Clients can use either.
  standby: true
  # How long a silence triggers a takeover. Raise it on nodes that are short of CPU.
  takeoverAfter: 600ms
  # The instruments' terms: the text of a file as --instruments takes it. A change applies
  # within about a minute, without a restart. IF2501, IC2501 and IH2501 when empty.
  instruments: ""
  # Maximum size of the outbox; the volume must be somewhat larger.
  quota: 4GiB
  # A second site; see docs/operating/second-site.md. Give each site the other's address.
  otherSite:
    # host:port of the other site's exchange Service.
    address: ""
    # A copy of the other site's <cluster>-reader-tls. Not needed if both sites have one authority.
    secretName: ""
    # Begin as the replica. Leave it as it is after a switch: the shards remember which site trades.
    replica: false
  # Delivery settings: default or production.
  preset: default
  # Who delivers records to the shards: external (a sidecar, so a crash of the exchange loses
  # nothing) or internal (the exchange itself).
  subscriber: external
  # Resources of the sidecar.
  subscriberResources:
    requests: {cpu: 200m, memory: 128Mi}
    limits: {memory: 1Gi}
  # How long a start waits for shards.
  storageWait: 2m
  # How long shutdown waits for the outbox to be delivered.
  closeWait: 20s
  # Allow for 5 s, closeWait (twice with a standby), and the time to save the state.
  terminationGracePeriodSeconds: 60
  # debug, info, warn or error.
  logLevel: info
  # text or json.
  logFormat: json
  # Extra flags.
  extraArgs: []
  storage:
    # Size of each outbox volume. It can only grow. The claims survive an uninstall.
    size: 10Gi
    # The cluster's default when empty.
    className: ""
    # Deprecated: a claim to use instead of the chart's. It needs standby: false.
    existingClaim: ""
  tls:
    # Connect to storage nodes with mTLS. The operator issues the certificates unless
    # the shards say otherwise.
    enabled: true
    # Secret with tls.crt, tls.key and ca.crt; <cluster>-exchange-tls when empty.
    secretName: ""
    # Host names and IP addresses that the operator adds to the exchange's certificate, beside those of its Services.
    hostNames: []
  service:
    type: ClusterIP
    # Port of order entry. Only a Service of the type ClusterIP also has the metrics, on 7071.
    port: 7070
    # For NodePort and LoadBalancer. Local keeps the clients' addresses.
    externalTrafficPolicy: ""
    # For LoadBalancer: the networks that may connect, such as [203.0.113.0/24]; all when empty.
    loadBalancerSourceRanges: []
    # What meshes and load balancers are told of the gRPC ports; tls when empty, or grpc without TLS.
    appProtocol: ""
    annotations: {}
  serviceAccount:
    annotations: {}
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {memory: 4Gi}
  podDisruptionBudget:
    # Keep drains from evicting both exchanges at once, or one that is unsafe to stop. Without a standby,
    # a drain waits until you delete the pod, because trading stops while it moves.
    enabled: true
  # An existing service account for the pods.
  serviceAccountName: ""
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  # Unless it has podAffinity or podAntiAffinity, the pods prefer different nodes and zones. So do writers and gateways.
  affinity: {}
  tolerations: []
  priorityClassName: ""

# What the writers of all entries of engines have in common.
engine:
  # The older form for a single engine, as in values-engine.yaml: run <release>-writer, in place of the exchange.
  enabled: false
  # spec.cluster of the InstrumentShards; exchange.cluster when empty. Each engine of a namespace needs its own.
  cluster: ""
  # The engine's name. The cluster remembers it, and refuses the writers of other engines. When empty, it is
  # fullnameOverride or the release's name; with otherSite there is no default, and both sites need the same.
  name: ""
  # Run a second writer, on another node if possible. It takes over when the active one is silent or restarts.
  standby: false
  # How long a silence triggers a takeover. Raise it on nodes that are short of CPU.
  takeoverAfter: 600ms
  # Instruments to list at the start, each as NAME=TICK or NAME=TICK:BASE:QUOTE:LOT. The engine can list more.
  instruments: []
  # Currency of the amounts that name no asset, and its smallest amount in quotes. The first start fixes both.
  # No currency and "0.01" when empty.
  currency: ""
  minorUnit: ""
  # Bound of the records that wait for storage. The writer takes at most 90 % of the volume that it starts with.
  backlog: 1GiB
  # As exchange.otherSite, with the address of the other site's writer.
  otherSite:
    address: ""
    secretName: ""
    replica: false
  # debug, info, warn or error.
  logLevel: info
  # text or json.
  logFormat: json
  # Extra flags of countinghouse sidecar.
  extraArgs: []
  storage:
    # Size of each writer's volume. It can only grow. The claims survive an uninstall.
    size: 4Gi
    # The cluster's default when empty.
    className: ""
  tls:
    # Secret with tls.crt, tls.key and ca.crt of the role exchange; <cluster>-exchange-tls when empty, which the
    # operator issues.
    secretName: ""
    # Host names and IP addresses that the operator adds to the writer's certificate, beside those of its Services.
    hostNames: []
  service:
    type: ClusterIP
    # Port of gRPC.
    port: 7070
    # Port of JSON over HTTPS.
    httpPort: 7080
    annotations: {}
    # As in exchange.service.
    externalTrafficPolicy: ""
    loadBalancerSourceRanges: []
    appProtocol: ""
  serviceAccount:
    annotations: {}
  resources:
    requests: {cpu: 200m, memory: 256Mi}
    limits: {memory: 2Gi}
  podDisruptionBudget:
    # Keep drains from evicting both writers at once, or one that is unsafe to stop.
    enabled: true
  # An existing service account for the pods.
  serviceAccountName: ""
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  affinity: {}
  tolerations: []
  priorityClassName: ""

# Your own matching engines, each with its own cluster, writers, exporter and lake; values-engines.yaml is a whole release. They
# need neither engine.enabled nor history.enabled. An entry has:
#   name     of the engine and its cluster. It calls <release>-<name>-writer, with the secret <name>-exchange-tls.
#   shards   as below. Their names get the prefix <name>-.
#   enabled  false stops its writers. Shards and exporter go on.
#   ended    true makes readers use only its lake. Stop it first, and wait until status shows a complete backup:
#            Argo CD prunes its shards and exporter at once. Only helm upgrade keeps the exporter while it finds shards.
#   end      with ended: the end that "countinghouse lake verify" prints. Without it, the feed reports the cluster as absent.
#   sqlOnly  true leaves it out of the feed.
#   history  its own enabled, lake, keepHot, interval, keepFiles, keepSnapshots, tls.secretName, extraArgs and resources.
#            The rest comes from history below. The lake is clusters/<name> in history.lake, or on the volume.
# It takes the other values of engine too, and inherits all but instruments, otherSite, tls and extraArgs. It inherits
# currency and minorUnit only at its first start.
engines: []

# One SQL server and one feed for engines, view.clusters, and the cluster of exchange or engine. They run if one of the
# two lists has an entry. Clients show <release>-view-reader-tls. The pods take their settings from history.
view:
  # Further clusters of this namespace, such as another release's. An entry has:
  #   name       spec.cluster of its shards
  #   lake       s3://BUCKET/PREFIX, or /lake/DIRECTORY on this release's volume
  #   namespace  its Iceberg namespace, if that is not the default
  #   ended      true if only its lake is left
  #   end        as for engines
  #   sqlOnly    true leaves it out of the feed, as suits imported trades
  #   exchange   for our exchange: host:port of each, separated by a comma. The feed asks it for trimmed terms
  #   tls        false if its shards have no TLS
  clusters: []
  # Clusters that may leave the view. Otherwise the operator keeps one that has records, and status names it.
  # This works once for each cluster, so that a rollback cannot repeat it. After that, use kubectl countinghouse forget.
  forget: []
  # Host names and IP addresses that the operator adds to the view's certificates, beside those of its Services.
  hostNames: []
  # <release>-sql. It takes the values of history.sql, and inherits all but passwordSecretName and service.
  sql:
    enabled: true
    # Each of these passwords reads all clusters.
    passwordSecretName: ""
  # <release>-sql-catalog: as history.catalog, with a namespace for each cluster.
  catalog:
    enabled: false
    tokenSecretName: ""
    port: 8181
  # <release>-feed.
  feed:
    enabled: true
    replicas: 2
    # As engine.service.
    service: {type: ClusterIP, port: 7070, httpPort: 7080}
    # Extra flags of countinghouse feed.
    extraArgs: []
    resources:
      requests: {cpu: 100m, memory: 128Mi}
      limits: {memory: 2Gi}

# Gateways for browsers, trading bots and FIX clients: REST, gRPC-Web, gRPC and a web page on
# one port. The number of replicas can change at any time.
gateway:
  # Run them.
  enabled: false
  replicas: 2
  # The gateways' role, which limits what callers can do: reader for market data, operator to also
  # halt and move money, trader or trader-PARTICIPANT for orders. Each shows the page to readers
  # and operators. Install one release per role.
  role: reader
  # host:port of each exchange, as a list or separated by a comma; those of this release when empty.
  exchanges: ""
  # Serve the trading bots' market data without a key.
  publicMarketData: false
  # Secret with the output of `gateway new-key` under the key "keys".
  keysSecretName: ""
  tls:
    # Secret with tls.crt, tls.key and ca.crt; <cluster>-<role>-tls when empty.
    secretName: ""
    # TLS secret for the host names that browsers and bots use, from a CA that they trust.
    hostSecretName: ""
    # Without that secret: host names for which Helm makes <release>-gateway-host, valid for 825 days. Clients
    # must trust its ca.crt. A change of the names, and each run of `helm template`, makes a new one.
    hostNames: []
  fix:
    # Serve FIX 4.4. Requires a trader role.
    enabled: false
    # Port of each pod's Service, <release>-gateway-fix-<n>.
    port: 9878
    service:
      type: ClusterIP
      annotations: {}
      # As in exchange.service, but appProtocol is left out when empty.
      externalTrafficPolicy: ""
      loadBalancerSourceRanges: []
      appProtocol: ""
    storage:
      # Size of each pod's volume for sessions. It can only grow. The claims survive an uninstall.
      size: 2Gi
      # The cluster's default when empty.
      className: ""
  service:
    type: ClusterIP
    # A depth stream fits only the snapshots of the same pod. Use None if your load balancer refuses ClientIP.
    sessionAffinity: ClientIP
    port: 443
    annotations: {}
    # As in exchange.service, but appProtocol is left out when empty.
    externalTrafficPolicy: ""
    loadBalancerSourceRanges: []
    appProtocol: ""
  # How long a terminating pod goes on taking connections. Raise it to the time that your load balancer
  # needs to drop a target.
  drainSeconds: 5
  # debug, info, warn or error.
  logLevel: info
  # text or json.
  logFormat: json
  # Extra flags.
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi}
  podDisruptionBudget:
    # Keep drains from taking away all gateways at once. A single one is protected only with FIX:
    # its sessions are on its volume, so a drain waits until you delete the pod.
    enabled: true
  # An existing service account for the pods.
  serviceAccountName: ""
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  affinity: {}
  tolerations: []
  priorityClassName: ""

# An exporter that copies the records of all shards of exchange.cluster to an Apache
# Iceberg lake, and an SQL server over lake and shards.
history:
  # Run the exporter, whose lake is the backup. When null, it runs in the release of the exchange or writer, unless
  # Helm sees that another release exports the cluster.
  enabled: null
  # Its own image, which `make lake-image` builds.
  image:
    # Registry and name; image.repository with the suffix -lake when empty.
    repository: ""
    # When empty: image.tag if repository is empty too, or else the chart's appVersion.
    tag: ""
  # Where the lake is: s3://BUCKET/PREFIX. A volume claim when empty. Only with a bucket do backup and SQL leave a
  # dead node by themselves.
  lake: ""
  storage:
    # Size of the lake's volume. The claim survives an uninstall.
    size: 50Gi
    # The cluster's default when empty.
    className: ""
    # Use this claim instead of creating one. The operator retains its volume too.
    existingClaim: ""
  s3:
    # Secret whose keys become environment variables: AWS_ACCESS_KEY_ID and
    # AWS_SECRET_ACCESS_KEY. Not needed where the service account has the rights.
    secretName: ""
    # Region of the bucket.
    region: ""
    # URL of S3-compatible storage other than Amazon's.
    endpoint: ""
    # Secret with the endpoint's CAs in ca.crt; public CAs when empty.
    authoritiesSecretName: ""
  # Your own Iceberg REST catalog, for the exporter and the SQL server. s3.authoritiesSecretName applies to it too.
  externalCatalog:
    # With ?warehouse=NAME if it needs one. The lake is its own catalog when empty.
    url: ""
    # Secret with a bearer token under the key "token".
    tokenSecretName: ""
    # For OAuth instead: secret with CLIENT_ID:SECRET under the key "credential".
    credentialSecretName: ""
    # The OAuth token endpoint; the catalog's own when empty.
    oauthURL: ""
    # The OAuth scope; "catalog" when empty.
    oauthScope: ""
  # Trim records from the shards after this time, such as 168h, once they are verified in the
  # lake. Never when empty.
  keepHot: ""
  # Commit interval.
  interval: 3s
  # How long compacted files are kept for running queries.
  keepFiles: 1h
  # How far back other engines can query the tables as of a time, such as 24h. 5m when empty.
  keepSnapshots: ""
  tls:
    # Connect to storage nodes with mTLS. When null, it does unless this release's exchange does not.
    enabled: null
    # Secret with tls.crt, tls.key and ca.crt; <cluster>-exporter-tls when empty.
    secretName: ""
    # Host names and IP addresses that the operator adds to the SQL server's certificate, beside those of its Services.
    hostNames: []
  # debug, info, warn or error.
  logLevel: info
  # text or json.
  logFormat: json
  # Extra flags of the exporter.
  extraArgs: []
  serviceAccount:
    # For example, for a cloud's workload identity.
    annotations: {}
  # Resources of the exporter.
  resources:
    requests: {cpu: 200m, memory: 512Mi}
    limits: {memory: 2Gi}
  sql:
    # Serve PostgreSQL clients, over TLS.
    enabled: false
    # Tag of the SQL servers' image, to upgrade them before the exporters; history.image.tag when empty.
    imageTag: ""
    # Secret with the output of `countinghouse-sql password` under the key "passwords". Without
    # it, clients need a certificate.
    passwordSecretName: ""
    # Memory for queries; up to 10 GiB more spills to the node's disk.
    memory: 1GiB
    # Maximum number of connections.
    connectionsMax: 100
    # Default query timeout; clients can raise it.
    statementTimeout: 5m
    # Extra flags.
    extraArgs: []
    flight:
      # Answer Arrow Flight SQL clients, too, for Python and large results. They log in as
      # PostgreSQL clients do.
      enabled: false
      # Port of the Service.
      port: 5433
    service:
      type: ClusterIP
      port: 5432
      annotations: {}
      # As in exchange.service, but appProtocol is left out when empty.
      externalTrafficPolicy: ""
      loadBalancerSourceRanges: []
      appProtocol: ""
    # The limit must leave some room above memory.
    resources:
      requests: {cpu: 200m, memory: 512Mi}
      limits: {memory: 2Gi}
  catalog:
    # Serve the lake's tables to Trino, Spark and others, as an Iceberg REST catalog. It is
    # not encrypted, and has a Service of its own for clients in the cluster.
    enabled: false
    # Secret with the clients' bearer token under the key "token".
    tokenSecretName: ""
    # Port of the Service.
    port: 8181
  # An existing service account for the pods.
  serviceAccountName: ""
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  affinity: {}
  tolerations: []
  priorityClassName: ""

# InstrumentShards of the release's namespace, each with a name and a spec. spec.cluster defaults to engine.cluster
# or exchange.cluster.
shards: []

tests:
  # The pod that `helm test` runs. It asks the operator, exchanges, writers, SQL servers and the feed.
  enabled: true
