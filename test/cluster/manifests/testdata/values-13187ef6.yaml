# Values of the chart; values.schema.json rejects unknown keys. Install it into
# kube-system: helm install causeway deploy/helm/causeway --namespace kube-system
# A template must render without any value that is newer than the first release (--reuse-values).

image:
  repository: ghcr.io/causeway-net/causeway
  tag: "" # empty: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: [] # names of Secrets

# The API server's address for agents and controller. Empty: the ClusterIP of the Service
# "kubernetes", which requires kube-proxy or a replacement.
kubernetesService:
  host: ""
  port: ""

# IPPools and BGPPeers, each a map from the name to the spec (docs/guides/gitops.md). If a pool is for pods, the controller
# creates no default pools. Helm never deletes a pool: drain it, and use kubectl.
ipPools: {}
bgpPeers: {}
# The specs of the objects named "default". Empty: the controller creates the object, and Helm leaves it alone.
bgpConfiguration: {}
felixConfiguration: {}
ipamConfiguration: {}
kubeControllersConfiguration: {}

agent:
  logLevel: info # debug, info, warn, error
  iptablesBackend: auto # auto, legacy, nft
  resync: "" # interval of the full resync with the kernel, such as 90s; empty: the agent's default
  # How a node's address is detected: kubernetes-internal-ip, first-found, can-reach=DEST,
  # interface=REGEX, skip-interface=REGEX, cidr=CIDR or none; empty: kubernetes-internal-ip.
  ipAutodetectionMethod: ""
  ip6AutodetectionMethod: ""
  calicoCNIFile: "" # such as 10-calico.conflist: that file and the plugin calico lead to Causeway, for Multus after a takeover
  allowIPForwarding: false # pods may forward packets, as with Calico's allow_ip_forwarding
  flowOffload: false # recommended: established connections bypass netfilter (docs/reference/offload.md)
  podAnnotations: false # write Calico's annotations cni.projectcalico.org/podIP, podIPs and containerID to pods
  # Mounts /run/netns, so that explain sees the sockets of pods, also those of UDP. The host's /run must be a shared mount.
  mountNetNS: false
  healthAddress: 127.0.0.1:9099 # on the host's loopback
  metricsAddress: "" # host:port for Prometheus; empty: no listener
  serviceProxyHealth: "" # URL of the service proxy's health endpoint, or none; empty: kube-proxy's default
  cniBinDir: /opt/cni/bin # on the host
  cniConfDir: /etc/cni/net.d # on the host
  bgpSecrets: [bgp-secrets] # Secrets in the release's namespace that agents may read, in addition to causeway-announce
  maxUnavailable: 1 # a number or a percentage of nodes
  nodeSelector: {}
  # Also of the init container and of the uninstall's Jobs. No pod has limits by default, because a throttled or killed agent
  # delays every pod of its node. Under a ResourceQuota on limits, set them here, for the controller and for bfd.
  resources:
    requests:
      cpu: 100m
      memory: 96Mi

# The DaemonSet that runs the BFD sessions. Required if a BGPPeer has failureDetectionMode.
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
  nodeGrace: "" # delay between the deletion of a Node and the release of its addresses, such as 5m; empty: the controller's default
  persistentAddressGrace: "" # the same for a virtual machine or a StatefulSet's replica; empty: leakGracePeriod, but at least 5m
  # From minNodes nodes, each replica serves all pods to the agents on this TCP port of its node (docs/reference/scale.md).
  podStream:
    enabled: true
    port: 5473
    minNodes: 50
  # The IPPools that the controller creates if the cluster has none. Omitted keys have the controller's
  # defaults. cidr defaults to the pod range of kubeadm, k3s, RKE2 or Talos; "none" creates no
  # pool of that family. Keys: cidr, blockSize, natOutgoing, ipipMode (IPv4), vxlanMode,
  # nodeSelector, disableBGPExport.
  defaultPools:
    ipv4: {}
    ipv6: {}
  # The kinds whose default objects another chart creates, so that the controller must not: IPPool, BGPConfiguration,
  # FelixConfiguration, IPAMConfiguration, KubeControllersConfiguration.
  skipDefaults: []
  nodeSelector: {}
  tolerations: [] # in addition to those for new nodes and for the control planes of kubeadm, k3s and RKE2
  resources:
    requests:
      cpu: 20m
      memory: 48Mi

# ValidatingAdmissionPolicies. nodeBinding (keep it enabled) restricts each agent to its own node,
# the controller to the objects that it manages, and users to the tiers and persistent addresses that RBAC grants them. warnings makes
# `kubectl apply` print a warning for fields that Causeway ignores. tenants refuses the inputs with which one namespace
# can affect another (SECURITY.md).
policies:
  nodeBinding: true
  warnings: true
  tenants: false

# A FlowSchema and a priority level for the agents' lists and watches (docs/reference/scale.md).
flowControl:
  enabled: true

# Runs Causeway beside Calico, for `kubectl causeway takeover start --skip-install`. Install the chart with --skip-crds.
# The default health ports become 9097 and 9096. Disable it after `kubectl causeway takeover finish`.
takeover:
  enabled: false

# Serves crd.projectcalico.org/v1 and copies its objects to projectcalico.org/v3 (docs/reference/calico-v1.md). The pod has the
# controller's logLevel, nodeSelector, tolerations and resources. It starts when takeover.enabled is false.
calicoV1:
  enabled: false
  # Lets the copier read all Secrets, to find Helm's releases. Otherwise each copy of a release's object stays after the
  # deletion of its original, and is reported.
  readHelmReleases: true
