# Valid objects of the other kinds that users write, as Calico 3.30 stores them.
apiVersion: crd.projectcalico.org/v1
kind: Tier
metadata: {name: default}
spec: {order: 1000000, defaultAction: Deny}
---
apiVersion: crd.projectcalico.org/v1
kind: Tier
metadata: {name: adminnetworkpolicy}
spec: {order: 1000, defaultAction: Pass}
---
apiVersion: crd.projectcalico.org/v1
kind: Tier
metadata: {name: security}
spec: {order: 100}
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata: {name: security.quarantine}
spec: {tier: security, order: 10, selector: has(quarantine), types: [Ingress], ingress: [{action: Deny, source: {}, destination: {}}]}
---
apiVersion: crd.projectcalico.org/v1
kind: NetworkPolicy
metadata: {name: default.web, namespace: default, annotations: {projectcalico.org/metadata: '{"name":"web"}'}}
spec: {tier: default, selector: app == 'web', types: [Ingress], ingress: [{action: Allow, protocol: TCP, source: {selector: role == 'office'}, destination: {ports: [80, '8000:8100']}}]}
---
apiVersion: crd.projectcalico.org/v1
kind: StagedGlobalNetworkPolicy
metadata: {name: default.deny}
spec: {stagedAction: Set, selector: all(), types: [Ingress]}
---
apiVersion: crd.projectcalico.org/v1
kind: StagedNetworkPolicy
metadata: {name: default.db, namespace: default}
spec: {stagedAction: Set, selector: app == 'db', types: [Egress]}
---
apiVersion: crd.projectcalico.org/v1
kind: StagedKubernetesNetworkPolicy
metadata: {name: db, namespace: default}
spec: {stagedAction: Set, podSelector: {}, policyTypes: [Ingress]}
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkSet
metadata: {name: blocked}
spec: {nets: [198.51.100.0/24]}
---
apiVersion: crd.projectcalico.org/v1
kind: NetworkSet
metadata: {name: office, namespace: default, annotations: {projectcalico.org/metadata: '{"labels":{"role":"office"}}'}}
spec: {nets: [203.0.113.0/24]}
---
apiVersion: crd.projectcalico.org/v1
kind: HostEndpoint
metadata: {name: n1-eth0}
spec: {node: n1, interfaceName: eth0, expectedIPs: [192.0.2.1], profiles: [projectcalico-default-allow]}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: tor}
spec: {peerIP: 192.0.2.254, asNumber: 4200000000, filters: [no-default], password: {secretKeyRef: {name: tor, key: password}}}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPFilter
metadata: {name: no-default}
spec: {importV4: [{action: Reject, matchOperator: Equal, cidr: 0.0.0.0/0}]}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPConfiguration
metadata: {name: default}
spec: {asNumber: 64512, serviceLoadBalancerIPs: [{cidr: 10.99.0.0/24}]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: balancers}
spec: {cidr: 10.99.0.0/24, blockSize: 26, nodeSelector: all(), allowedUses: [LoadBalancer]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPReservation
metadata: {name: gateways}
spec: {reservedCIDRs: [10.244.9.0/30]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPAMConfig
metadata: {name: default}
spec: {strictAffinity: true, autoAllocateBlocks: true}
---
apiVersion: crd.projectcalico.org/v1
kind: KubeControllersConfiguration
metadata: {name: default}
spec: {logSeverityScreen: Info, healthChecks: Enabled, etcdV3CompactionPeriod: 10m0s, controllers: {node: {reconcilerPeriod: 5m0s, syncLabels: Enabled, leakGracePeriod: 15m0s}}}
---
apiVersion: crd.projectcalico.org/v1
kind: CalicoNodeStatus
metadata: {name: n1}
spec: {node: n1, classes: [BGP], updatePeriodSeconds: 10}
---
{apiVersion: v1, kind: Secret, metadata: {name: tor, namespace: kube-system}, data: {password: aHVudGVyMg==}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db, namespace: default}, spec: {podSelector: {matchLabels: {app: db}}, policyTypes: [Ingress], ingress: [{from: [{podSelector: {}}]}]}}
