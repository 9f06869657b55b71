# Values of the chart; values.schema.json refuses what is not here. Install it into
# kube-system: helm install causeway deploy/helm/causeway --namespace kube-system
# A template must render without any value that is newer than the first release (--reuse-values).

image:
  repository: docker.io/causeway-net/causeway
  tag: "" # empty: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: [] # names of Secrets

# Where agents and controller reach the API server. Empty: the address of the Service
# "kubernetes", which needs kube-proxy or something in its place.
kubernetesService:
  host: ""
  port: ""

agent:
  logLevel: info # debug, info, warn, error
  iptablesBackend: auto # auto, legacy, nft
  resync: "" # how often the kernel is read in full, as 90s; empty: the agent's default
  # Where a node's address comes from: kubernetes-internal-ip, first-found, can-reach=DEST,
  # interface=REGEX, skip-interface=REGEX, cidr=CIDR or none; empty: kubernetes-internal-ip.
  ipAutodetectionMethod: ""
  ip6AutodetectionMethod: ""
  allowIPForwarding: false # pods may forward packets, as with Calico's allow_ip_forwarding
  healthAddress: 127.0.0.1:9099 # on the host's loopback
  metricsAddress: "" # host:port for Prometheus; empty: no listener
  serviceProxyHealth: "" # URL of the service proxy's health, or none; empty: kube-proxy's own
  cniBinDir: /opt/cni/bin # on the host; k3s: /var/lib/rancher/k3s/data/cni
  cniConfDir: /etc/cni/net.d # on the host; k3s: /var/lib/rancher/k3s/agent/etc/cni/net.d
  bgpSecrets: [bgp-secrets] # the only Secrets, in the release's namespace, that agents may read, beside causeway-announce
  maxUnavailable: 1 # a number or a percentage of nodes
  nodeSelector: {}
  resources:
    requests:
      cpu: 100m
      memory: 96Mi

# The DaemonSet that keeps BFD sessions for agents. Needed when a BGPPeer has failureDetectionMode.
bfd:
  enabled: false
  logLevel: info
  nodeSelector: {}
  resources:
    requests:
      cpu: 10m
      memory: 16Mi

controller:
  replicas: 2
  logLevel: info
  healthAddress: 127.0.0.1:9098
  metricsAddress: ""
  nodeGrace: "" # how long a Node has to be gone before its addresses are freed, as 5m; empty: the controller's default
  # The first pools, made when the cluster has none. What is not said is as the controller
  # has it: cidr from the cluster's own settings (kubeadm's, kube-proxy's), "none" for no
  # pool of that family. Keys: cidr, blockSize, natOutgoing, ipipMode (IPv4), vxlanMode,
  # nodeSelector, disableBGPExport.
  defaultPools:
    ipv4: {}
    ipv6: {}
  nodeSelector: {}
  resources:
    requests:
      cpu: 20m
      memory: 48Mi

# ValidatingAdmissionPolicies. nodeBinding (leave it on): agents' tokens are bound to their nodes,
# the controller's to what it writes, and users to the tiers that they have rights to. warnings:
# `kubectl apply` warns of what Causeway does not act on.
policies:
  nodeBinding: true
  warnings: true
