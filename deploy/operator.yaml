# The RBAC roles that causewayctl needs to query all agents from outside the cluster. Bind them to the network's
# operators:
#
#   kubectl apply -f operator.yaml
#   kubectl create clusterrolebinding causeway-operators --clusterrole=causeway-operator-nodes --group=GROUP
#   kubectl -n kube-system create rolebinding causeway-operators --role=causeway-operator --group=GROUP
#
# If Causeway is installed in another namespace, replace kube-system in the Role and in the last command.
#
# Kubernetes cannot limit pods/exec to the agents' pods: this role allows commands in every pod of the namespace,
# which is equivalent to root on all nodes.
#
# `causewayctl test` needs a cluster administrator. RBAC cannot limit the right to create and delete namespaces and pods
# to the test's own, so these roles do not have it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: causeway-operator-nodes
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [pods, services] # causewayctl explain, service
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices] # causewayctl explain, for a Service without endpoints
    verbs: [list]
  - apiGroups: [projectcalico.org]
    resources: [ipamblocks] # causewayctl ipam check, explain, service
    verbs: [list]
  - apiGroups: [projectcalico.org]
    resources: [ippools, kubecontrollersconfigurations] # causewayctl service, for a pending LoadBalancer
    verbs: [list]
  - apiGroups: [causeway-net.github.io]
    resources: [egressgateways] # causewayctl egress
    verbs: [list]
  - apiGroups: [""]
    resources: [events] # causewayctl service, for a pending LoadBalancer; nodes, for a missing agent pod
    verbs: [list]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings] # to find the agents' namespace
    resourceNames: [causeway-agent]
    verbs: [get]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicybindings] # causewayctl problems, after a takeover
    resourceNames: [causeway-calico-removed, causeway-calico-own-crds]
    verbs: [get]
  # causewayctl problems, for outdated CRDs and a pruned installation
  - {apiGroups: [projectcalico.org], resources: [clusterinformations], verbs: [get]}
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [causeway-agent], verbs: [get]}
  # causewayctl flows, the service map, and policy preview, suggest and unused
  - apiGroups: [""]
    resources: [namespaces, pods, serviceaccounts, services]
    verbs: [list]
  - apiGroups: [apps]
    resources: [daemonsets, deployments, statefulsets]
    verbs: [list]
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [list]
  - apiGroups: [argoproj.io]
    resources: [rollouts]
    verbs: [list]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list]
  - apiGroups: [policy.networking.k8s.io]
    resources: [clusternetworkpolicies]
    verbs: [list]
  - apiGroups: [projectcalico.org]
    resources:
      - felixconfigurations
      - globalnetworkpolicies
      - globalnetworksets
      - hostendpoints
      - networkpolicies
      - networksets
      - stagedglobalnetworkpolicies
      - stagedkubernetesnetworkpolicies
      - stagednetworkpolicies
      - tiers
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: causeway-operator
  namespace: kube-system
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods/exec]
    verbs: [get, create]
  - apiGroups: [""]
    resources: [pods/log] # causewayctl bundle
    verbs: [get]
  # causewayctl problems, for crd.projectcalico.org/v1
  - {apiGroups: [""], resources: [configmaps], resourceNames: [causeway-takeover], verbs: [get]}
  - {apiGroups: [apps], resources: [deployments], resourceNames: [causeway-controller-v1], verbs: [get]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [causeway-controller-v1], verbs: [get]}
