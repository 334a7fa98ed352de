# Required. Build the image from deploy/Dockerfile and push it to your registry.
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# 3, 5 or 7. Read docs/operate/kubernetes.md before you lower it.
replicas: 3

# Existing Secret with ca.crt, tls.crt and tls.key. All pods share this node certificate.
tlsSecret: admit-tls
# Existing Secret whose key "tokens" is the tokens file (hashes only).
tokensSecret: admit-tokens
# Serve callers without TLS or authentication. Only for a service mesh that provides both.
insecurePlaintext: false

policy:
  # The policy file: --set-file policy.content=policy.yaml. Every install, upgrade and rollback applies it.
  # If empty, a new cluster gets the sample policy and Helm leaves the policy alone.
  content: ""
  # Existing Secret whose key "token" is the bearer token of the policy and quorum Jobs.
  tokenSecret: admit-policy-token

# A Job that refuses an upgrade, rollback or scale-down that would lose the quorum.
quorumCheck:
  enabled: true
  # The image tag of that Job, if image.tag is a release without `admitctl cluster check-restart`.
  imageTag: ""

# Keep the data usable by the previous release after an upgrade, until you run `admitctl cluster upgrade`.
# Set it in the same `helm upgrade` as the new image. Otherwise the cluster raises its feature level when the rollout ends.
holdFeatureLevel: false

# Other admitd settings (admitd --help). A change restarts the pods one at a time.
config:
  log_format: json
  drain_delay: 5s
# At least drain_delay plus shutdown_timeout (default 10s).
terminationGracePeriodSeconds: 30

storage:
  size: 10Gi
  # Empty selects the default class. Every write waits for fsync, so use SSDs.
  className: ""

# Scheduled backups. Set their frequency and number with config.backup_interval and config.backup_keep.
backup:
  enabled: true
  # An existing ReadWriteMany claim. If empty, each pod keeps backups on its data volume, and loses them with it.
  claimName: ""

# admitd sizes its heap from the memory limit.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# Existing service account of the nodes and the Jobs. Empty selects the namespace's default.
serviceAccountName: ""
# Added to the nodes' env, volumes and volumeMounts, in the format of a pod spec.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# admitd proxy in front of your providers; see docs/operate/kubernetes.md.
proxy:
  enabled: false
  replicas: 2
  # The routes of the proxy's configuration file. A change replaces the pods one at a time.
  routes: []
  # Other settings (admitd proxy --help). A change replaces the pods too.
  config:
    log_format: json
    # Keep it above 0, or a rolling update refuses calls.
    drain_delay: 5s
    # Responses that run for longer are cut off when their pod stops.
    shutdown_timeout: 10m
  # At least drain_delay plus shutdown_timeout.
  terminationGracePeriodSeconds: 620
  # Existing Secret with a key for each provider account, mounted at /etc/admit/providers. Empty mounts none.
  providerKeysSecret: admit-provider-keys
  # Existing Secret whose key "keys" is the file of the callers' API keys (hashes only).
  # With config.oidc_issuers, set it to "" to accept only JWTs.
  keysSecret: admit-proxy-keys
  # Existing Secret whose key "token" is the proxy's bearer token for the cluster, with the role dispatcher.
  tokenSecret: admit-proxy-token
  # Existing Secret with the tls.crt and tls.key that callers see.
  tlsSecret: admit-proxy-tls
  # Serve callers without TLS, behind an ingress that provides it. They still need API keys.
  insecurePlaintext: false
  # Existing ConfigMap with price files, mounted at /etc/admit/prices.
  pricesConfigMap: ""
  # The proxies' own service account, variables and volumes. They do not inherit those of the nodes.
  serviceAccountName: ""
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 1Gi}
  # Replaces the default, which prefers a different machine for each pod.
  affinity: {}
  topologySpreadConstraints: []

# A ServiceMonitor for the Prometheus Operator, and another for the proxy.
serviceMonitor:
  enabled: false
  labels: {}
  # Existing Secret whose key "token" is Prometheus's bearer token.
  tokenSecret: admit-metrics-token

# A one-off Job for recovery and restore. Set it only with helm template; see docs/operate/kubernetes.md.
offline:
  # Arguments of admitd, such as [recover, --dry-run] or [restore]. [list-backups] lists the scheduled backups.
  args: []
  # The scheduled backup to restore: a file name, or "newest". If empty, the Job waits for an upload.
  backup: ""
  # The ordinal of the pod whose volume it uses.
  pod: 0
  # Lists, selects or receives the backup file.
  shellImage: busybox:1.37

# The user and group of every pod.
userID: 65532
# Sets no user or group, for a platform that assigns them, such as OpenShift.
platformAssignsUser: false

# Replaces the default, which requires a different machine for each pod.
affinity: {}
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
# These two also apply to the proxy, and to the policy and quorum Jobs.
podAnnotations: {}
podLabels: {}
clusterDomain: cluster.local
