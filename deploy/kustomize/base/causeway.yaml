# Made by `make manifests` from deploy/helm/causeway; edit that.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
---
# Exactly the rights that are used: test/cluster/rights compares them with an audit log.
# What an agent's token may write is narrowed to its own node by the admission policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch]} # get: --cleanup
  - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [namespaces, pods, serviceaccounts, services], verbs: [list, watch]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways, nodeshards], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  - {apiGroups: [projectcalico.org], resources: [ipamblocks], verbs: [get, list, watch, create, update, delete]}
  - apiGroups: [projectcalico.org]
    resources: [bgpconfigurations, bgpfilters, bgppeers, ipamconfigurations, ippools, ipreservations]
    verbs: [list, watch]
  - {apiGroups: [projectcalico.org], resources: [caliconodestatuses], verbs: [get, list, watch]}
  - {apiGroups: [projectcalico.org], resources: [caliconodestatuses/status], verbs: [patch]}
  - apiGroups: [projectcalico.org]
    resources:
      - bfdconfigurations
      - egressgatewaypolicies
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - kubecontrollersconfigurations
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [list, watch]
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies], verbs: [list, watch]}
  # The owners of persistent addresses, only for pods that have one.
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstances], verbs: [get, watch]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstancemigrations], verbs: [list, watch]}
---
# internal/controller/doc.go lists these.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-controller
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
rules:
  - {apiGroups: [""], resources: [namespaces], verbs: [get]} # the namespaceSelector of LoadBalancer pools
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch]} # patch: the autodetection methods
  - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services/status], verbs: [patch]}
  # The owners of persistent addresses that no pod holds.
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [kubevirt.io], resources: [virtualmachineinstances, virtualmachines], verbs: [get]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways], verbs: [list, watch]}
  - {apiGroups: [causeway-net.github.io], resources: [egressgateways/status], verbs: [update]}
  - {apiGroups: [causeway-net.github.io], resources: [nodeshards], verbs: [list, watch, create, update, delete]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  - {apiGroups: [networking.k8s.io], resources: [servicecidrs], verbs: [list]}
  - {apiGroups: [projectcalico.org], resources: [ippools], verbs: [list, watch, create, patch, delete]} # delete: placeholders
  - {apiGroups: [projectcalico.org], resources: [ippools/status], verbs: [patch]}
  - {apiGroups: [projectcalico.org], resources: [ipamblocks], verbs: [list, watch, create, update, delete]}
  - apiGroups: [projectcalico.org]
    resources: [bfdconfigurations, bgpconfigurations, felixconfigurations, ipamconfigurations, ipreservations, kubecontrollersconfigurations]
    verbs: [list, watch]
  - apiGroups: [projectcalico.org] # whether any exist, so that agents need not watch them
    resources: [bgpfilters, caliconodestatuses, globalnetworksets, networksets]
    verbs: [list, watch]
  - apiGroups: [projectcalico.org] # the objects "default"
    resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
    verbs: [create]
  - apiGroups: [projectcalico.org] # their managedFields, so that users' server-side apply has no conflict
    resources: [bgpconfigurations, felixconfigurations, ipamconfigurations, kubecontrollersconfigurations]
    resourceNames: [default]
    verbs: [patch]
  - {apiGroups: [projectcalico.org], resources: [kubecontrollersconfigurations/status], verbs: [update]}
  - {apiGroups: [projectcalico.org], resources: [clusterinformations], verbs: [get, create, patch]}
  - {apiGroups: [projectcalico.org], resources: [hostendpoints], verbs: [list, watch, create, update, delete]} # the automatic ones
  - {apiGroups: [projectcalico.org], resources: [tiers], verbs: [list, watch, create, patch]}
  # What is wrong with policies is said once, here: events, and conditions where the kind has any.
  - {apiGroups: [projectcalico.org], resources: [tiers/status], verbs: [patch]}
  - apiGroups: [projectcalico.org]
    resources:
      - globalnetworkpolicies
      - networkpolicies
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
    verbs: [list, watch]
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies], verbs: [list]}
  - {apiGroups: [policy.networking.k8s.io], resources: [clusternetworkpolicies/status], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-agent
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-agent}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: causeway-controller
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-controller}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
# The key of announcements, and BGP passwords, by name; there is no right to list all.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      - causeway-announce
      - bgp-secrets
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [causeway-controller], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [causeway-announce], verbs: [get, list, watch]}
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [causeway-agent], verbs: [list, watch]}
---
# Where the cluster's pod network stands, for the first pools.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-controller-cluster-settings
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [kubeadm-config, kube-proxy], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-agent}
subjects:
  - {kind: ServiceAccount, name: causeway-agent, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: causeway-controller-cluster-settings
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: causeway-controller-cluster-settings}
subjects:
  - {kind: ServiceAccount, name: causeway-controller, namespace: kube-system}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: causeway-agent
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent, causeway-net.github.io/dns-names: "true"}
    spec:
      serviceAccountName: causeway-agent
      priorityClassName: system-node-critical
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default # the cluster's DNS needs this network first
      terminationGracePeriodSeconds: 15
      nodeSelector:
        kubernetes.io/os: linux
      tolerations: # a node is tainted until its network is up, and needs it whatever its taints
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
        # The host's folders and the pods' network namespaces carry the host's labels.
        appArmorProfile: {type: Unconfined}
        seLinuxOptions: {level: s0, type: spc_t}
      initContainers:
        - name: install # the CNI plugins, onto the host
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args: [install, --source-dir=/opt/cni/bin, --bin-dir=/host/opt/cni/bin]
          resources: # a ResourceQuota requires them; the pod's total is that of its largest step, so it does not grow
            requests:
              cpu: 100m
              memory: 96Mi
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [DAC_OVERRIDE, FOWNER] # the host's directory may belong to another user
          volumeMounts:
            - {name: cni-bin, mountPath: /host/opt/cni/bin}
      containers:
        - name: agent
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args:
            - agent
            - --datastore=kubernetes
            - --proc-sys=/host/proc/sys
            - --cni-conf-dir=/host/etc/cni/net.d
            - --secret-namespace=kube-system
            - --health-address=127.0.0.1:9099
            - --log-level=info
            - --iptables-backend=auto
          env:
            - name: CAUSEWAY_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          livenessProbe:
            httpGet: {host: "127.0.0.1", port: 9099, path: /livez}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {host: "127.0.0.1", port: 9099, path: /readyz}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 100m
              memory: 96Mi
          securityContext: # not privileged; cmd/causeway/agent.go says what each capability is for
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, NET_RAW, NET_BIND_SERVICE, SYS_ADMIN, SETUID, SETGID, SETPCAP, CHOWN, FOWNER, DAC_OVERRIDE, KILL]
          volumeMounts:
            - {name: run, mountPath: /run/causeway}
            - {name: state, mountPath: /var/lib/causeway}
            - {name: cni-conf, mountPath: /host/etc/cni/net.d}
            - {name: sysctl-net, mountPath: /host/proc/sys/net}
            - {name: xtables-lock, mountPath: /run/xtables.lock}
            - {name: cni-bin, mountPath: /host/cni-plugins, readOnly: true} # the default of --cni-chain-dir
      volumes:
        - {name: run, hostPath: {path: /run/causeway, type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: /var/lib/causeway, type: DirectoryOrCreate}}
        - {name: cni-bin, hostPath: {path: /opt/cni/bin, type: DirectoryOrCreate}}
        - {name: cni-conf, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}
        # of the network namespace of the thread that opens a file there: the host's or a pod's
        - {name: sysctl-net, hostPath: {path: /proc/sys/net, type: Directory}}
        - {name: xtables-lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: causeway-controller
  namespace: kube-system
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
  strategy: # there may be no third node for one more
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
    spec:
      serviceAccountName: causeway-controller
      priorityClassName: system-cluster-critical
      # It makes the first pools, so it must run before any pod can have an address.
      hostNetwork: true
      enableServiceLinks: false
      dnsPolicy: Default
      terminationGracePeriodSeconds: 15
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoSchedule}
        - {key: node.kubernetes.io/network-unavailable, operator: Exists, effect: NoSchedule}
        - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
        - {key: node-role.kubernetes.io/etcd, operator: Exists} # Rancher's first node has it, with NoExecute
        - {key: CriticalAddonsOnly, operator: Exists}
      affinity:
        podAntiAffinity: # two on one node would want the same port
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: controller}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: controller
          image: ghcr.io/causeway-net/causeway:v0.7.0
          imagePullPolicy: IfNotPresent
          args:
            - controller
            - --namespace=kube-system
            - --health-address=127.0.0.1:9098
            - --log-level=info
            - --pod-stream-address=[$(HOST_IP)]:5473
            - --pod-stream-min-nodes=50
          env:
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          livenessProbe:
            httpGet: {host: "127.0.0.1", port: 9098, path: /livez}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {host: "127.0.0.1", port: 9098, path: /readyz}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 20m
              memory: 48Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: causeway-agent-watches
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  matchingPrecedence: 850 # before kube-system-service-accounts (900)
  priorityLevelConfiguration: {name: causeway-agent-watches}
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: causeway-agent, namespace: kube-system}
      resourceRules:
        - {verbs: [list, watch], apiGroups: ["*"], resources: ["*"], clusterScope: true, namespaces: ["*"]}
---
# A CNI ADD can wait for a list of blocks or for its pod, so such lists bypass that queue.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: causeway-agent-attach
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  matchingPrecedence: 849
  priorityLevelConfiguration: {name: workload-high}
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: causeway-agent, namespace: kube-system}
      resourceRules:
        # The API server returns null for missing namespaces, which Argo CD counts as a difference.
        - {verbs: [list], apiGroups: [projectcalico.org, crd.projectcalico.org], resources: [ipamblocks], clusterScope: true, namespaces: ["*"]}
        - {verbs: [list], apiGroups: [""], resources: [pods], namespaces: ["*"]} # the watches list all namespaces at once
        - {verbs: [list, watch], apiGroups: [kubevirt.io], resources: ["*"], namespaces: ["*"]} # a live migration waits for these
---
# API priority and fairness. By default the agents share one queue with the controller, and in kube-system one priority
# level with kube-controller-manager and the scheduler. After a restart of the API server all agents list at once, so
# their lists and watches get a level of their own. Their other requests keep the default.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: causeway-agent-watches
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 20
    lendablePercent: 50
    borrowingLimitPercent: 100
    limitResponse:
      type: Queue
      queuing: {queues: 1, handSize: 1, queueLengthLimit: 6000} # all agents are one user, with one request each
