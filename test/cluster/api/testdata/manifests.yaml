# What users of Calico have in their clusters: one of each kind, and of some several.
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: default-ipv4-ippool}
spec:
  cidr: 10.244.0.0/16
  blockSize: 26
  ipipMode: Never
  vxlanMode: CrossSubnet
  natOutgoing: true
  nodeSelector: all()
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: rack-2}
spec:
  cidr: 10.245.0.0/20
  ipipMode: Always
  nodeSelector: rack == "2" && !has(gpu)
  namespaceSelector: team in {"blue", "green"}
  allowedUses: [Workload, Tunnel]
  disableBGPExport: true
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: default-ipv6-ippool}
spec:
  cidr: fd00:10:244::/48
  blockSize: 122
  natOutgoing: false
  assignmentMode: Manual
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: services}
spec:
  cidr: 203.0.113.0/24
  allowedUses: [LoadBalancer]
---
apiVersion: projectcalico.org/v3
kind: IPReservation
metadata: {name: printers}
spec:
  reservedCIDRs:
  - 10.244.0.17
  - 10.244.9.0/30
  - fd00:10:244::/126
---
apiVersion: projectcalico.org/v3
kind: IPAMConfiguration
metadata: {name: default}
spec:
  strictAffinity: false
  maxBlocksPerHost: 4
---
apiVersion: projectcalico.org/v3
kind: IPAMBlock
metadata: {name: 10-244-0-0-30}
spec:
  cidr: 10.244.0.0/30
  affinity: host:node-1
  allocations: [0, null, null, null]
  unallocated: [1, 2, 3]
  attributes:
  - handle_id: k8s-pod-network.0123456789ab
    secondary: {namespace: shop, node: node-1, pod: cart-0}
  strictAffinity: false
---
apiVersion: projectcalico.org/v3
kind: BlockAffinity
metadata: {name: node-1-10-244-0-0-30}
spec: {cidr: 10.244.0.0/30, node: node-1, state: confirmed, type: host}
---
apiVersion: projectcalico.org/v3
kind: IPAMHandle
metadata: {name: k8s-pod-network.0123456789ab}
spec:
  handleID: k8s-pod-network.0123456789ab
  block: {10.244.0.0/30: 1}
---
apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: {name: default}
spec:
  logSeverityScreen: Info
  nodeToNodeMeshEnabled: false
  asNumber: 4200000001
  listenPort: 179
  bindMode: NodeIP
  serviceClusterIPs:
  - cidr: 10.96.0.0/12
  serviceExternalIPs:
  - cidr: 198.51.100.0/24
  - cidr: 2001:db8::/64
  communities:
  - {name: no-export-to-transit, value: "64512:120"}
  - {name: large, value: "4200000001:1:2"}
  prefixAdvertisements:
  - cidr: 10.244.0.0/16
    communities: [no-export-to-transit, "64512:300"]
---
apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: {name: node.node-1}
spec:
  listenPort: 1179
  prefixAdvertisements:
  - {cidr: 10.244.0.0/16, communities: ["64512:7"]}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: rack-1-tor}
spec:
  nodeSelector: rack == '1'
  peerIP: 192.0.2.1
  asNumber: 64601
  keepaliveTime: 10s
  maxRestartTime: 2m
  ttlSecurity: 1
  password:
    secretKeyRef: {name: bgp-secrets, key: tor}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: second-tor}
spec:
  node: node-1
  peerIP: "[2001:db8::1]:1790"
  asNumber: 4259840001
  sourceAddress: None
  numAllowedLocalASNumbers: 1
  nextHopMode: Self
  reachableBy: 2001:db8::fe
  filters: [keep-defaults-out]
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: link-local}
spec: {peerIP: "fe80::1%eth0", asNumber: 64601}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: reflectors}
spec:
  nodeSelector: "!has(route-reflector)"
  peerSelector: has(route-reflector)
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: pods-that-speak}
spec: {localWorkloadSelector: app == 'router', asNumber: 64999}
---
apiVersion: projectcalico.org/v3
kind: BFDConfiguration
metadata:
  name: default
spec:
  nodeSelector: "all()"
  interfaces:
    - matchPattern: "*"
      minimumRecvInterval: 10ms
      minimumSendInterval: 100ms
      idleSendInterval: 1m
      multiplier: 5
---
apiVersion: projectcalico.org/v3
kind: BGPFilter
metadata: {name: keep-defaults-out}
spec:
  importV4:
  - {action: Reject, matchOperator: Equal, cidr: 0.0.0.0/0}
  - {action: Accept, source: RemotePeers, peerType: eBGP, asPathPrefix: [4200000001, 64512]}
  exportV4:
  - action: Accept
    matchOperator: In
    cidr: 10.244.0.0/16
    prefixLength: {min: 24, max: 26}
    communities: {values: ["64512:120"]}
    operations:
    - addCommunity: {value: "64512:1"}
    - prependASPath: {prefix: [64512, 64512]}
    - setPriority: {value: 100}
  importV6:
  - {action: Reject, interface: "eth*", matchOperator: NotIn, cidr: "2001:db8::/32"}
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: security}
spec: {order: 100, defaultAction: Pass}
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: default}
spec: {order: 1000000}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: allow-frontend, namespace: default}
spec:
  tier: default
  order: 12.5
  selector: role == 'database'
  types: [Ingress, Egress]
  ingress:
  - action: Allow
    protocol: TCP
    source: {selector: role == 'frontend', namespaceSelector: "projectcalico.org/name == 'shop'"}
    destination: {ports: [6379, "7000:7010", redis]}
  - action: Allow
    protocol: tcp
    http: {methods: [GET], paths: [{prefix: /health}]}
  egress:
  - action: Allow
    destination: {services: {name: kube-dns, namespace: kube-system}}
  - action: Allow
    protocol: ICMP
    icmp: {type: 8, code: 0}
    destination: {nets: [10.0.0.0/8], notNets: [10.1.0.0/16]}
  - {action: Deny, protocol: 132}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: security.deny-all, namespace: default}
spec: {tier: security, selector: all(), types: [Ingress]}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: default-deny}
spec:
  namespaceSelector: "!(projectcalico.org/name in {'kube-system', 'calico-system'})"
  types: [Ingress, Egress]
  egress:
  - action: Allow
    protocol: UDP
    destination: {selector: k8s-app == "kube-dns", ports: [53]}
  - {action: Log, notProtocol: UDPLite}
  - action: Pass
    source: {serviceAccounts: {names: [builder], selector: trusted == 'yes'}}
    destination: {namespaceSelector: global(), notPorts: ["1:1023"], selector: ""}
    protocol: TCP
    metadata: {annotations: {ticket: "4711"}}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: before-dnat}
spec:
  selector: has(host-endpoint)
  order: 10
  preDNAT: true
  applyOnForward: true
  ingress:
  - {action: Deny, protocol: TCP, source: {notNets: [192.0.2.0/24]}, destination: {ports: ["30000:32767"]}}
---
apiVersion: projectcalico.org/v3
kind: StagedNetworkPolicy
metadata: {name: try, namespace: default}
spec: {selector: all(), ingress: [{action: Deny}]}
---
apiVersion: projectcalico.org/v3
kind: StagedGlobalNetworkPolicy
metadata: {name: away}
spec: {stagedAction: Delete, tier: default}
---
apiVersion: projectcalico.org/v3
kind: StagedKubernetesNetworkPolicy
metadata: {name: try, namespace: default}
spec:
  podSelector: {matchLabels: {app: cart}}
  policyTypes: [Ingress]
  ingress:
  - from: [{podSelector: {}}, {ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}]
    ports: [{port: 80, protocol: TCP}, {port: http}]
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata: {name: partners, namespace: default, labels: {role: partner}}
spec: {nets: [198.51.100.0/28, 203.0.113.7, "2001:db8:1::/48"]}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: {name: bad-neighbours, labels: {role: denied}}
spec: {nets: [192.0.2.0/24]}
---
apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata: {name: node-1-eth0, labels: {role: worker}}
spec:
  node: node-1
  interfaceName: eth0
  expectedIPs: [192.0.2.11, "2001:db8::11"]
  profiles: [projectcalico-default-allow]
  ports: [{name: ssh, port: 22, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata: {name: default}
spec:
  logSeverityScreen: Info
  reportingInterval: 0s
  bpfConnectTimeLoadBalancing: TCP
  floatingIPs: Disabled
  ipv6Support: true
  natPortRange: "20000:30000"
  kubeNodePortRanges: ["30000:32767"]
  failsafeInboundHostPorts:
  - {protocol: tcp, port: 22}
  - {protocol: udp, port: 68, net: 0.0.0.0/0}
  routeTableRanges: [{min: 1, max: 250}]
  healthTimeoutOverrides: [{name: InternalDataplaneMainLoop, timeout: 90s}]
---
apiVersion: projectcalico.org/v3
kind: KubeControllersConfiguration
metadata: {name: default}
spec:
  logSeverityScreen: Info
  healthChecks: Enabled
  etcdV3CompactionPeriod: 10m
  prometheusMetricsPort: 9094
  controllers:
    node:
      reconcilerPeriod: 5m
      syncLabels: Enabled
      leakGracePeriod: 15m
      hostEndpoint: {autoCreate: Disabled}
    policy: {reconcilerPeriod: 5m}
    workloadEndpoint: {reconcilerPeriod: 5m}
    serviceAccount: {reconcilerPeriod: 5m}
    namespace: {reconcilerPeriod: 5m}
    loadBalancer: {assignIPs: RequestedServicesOnly}
---
apiVersion: projectcalico.org/v3
kind: CalicoNodeStatus
metadata: {name: node-1}
spec: {node: node-1, classes: [Agent, BGP, Routes], updatePeriodSeconds: 10}
---
apiVersion: projectcalico.org/v3
kind: ClusterInformation
metadata: {name: default}
spec: {clusterGUID: 2f6a1c1d5d0a4c1c9b1e2a3f4d5c6b7a, clusterType: "typha,kdd,k8s,bgp", calicoVersion: v3.30.0, datastoreReady: true}
---
apiVersion: projectcalico.org/v3
kind: EgressGatewayPolicy
metadata:
  name: partners
spec:
  rules:
    - description: the data centre is reached directly
      destination: {cidr: 10.0.0.0/8}
    - gateway: {namespaceSelector: projectcalico.org/name == 'default', selector: egress-code == 'red', maxNextHops: 2}
      gatewayPreference: PreferNodeLocal
