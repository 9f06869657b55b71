// Package controller runs cluster-wide control loops under leader election. It provides what the loops share:
// informers, work queues, an event recorder, and the health and metrics servers.
//
// Each loop is a package that implements [Loop]: the packages below this one, and ipam/controller. To add a loop,
// list it in cmd/causeway/controller.go and add its permissions below and to the manifests.
//
// # Permissions
//
// The loops use exactly these RBAC permissions. test/cluster/controller parses the list and grants no others.
//
//	in the controller's own namespace (Role):
//	  coordination.k8s.io  leases                             create
//	  coordination.k8s.io  leases causeway-controller         get, list, watch, update
//	  core                 secrets                            create
//	  core                 secrets causeway-announce          get, list, watch
//	  apps                 daemonsets causeway-agent          list, watch
//	in kube-system (Role):
//	  core                 configmaps kubeadm-config, kube-proxy   get
//	in the cluster (ClusterRole):
//	  core                 namespaces                         get
//	  core                 nodes                              get, list, watch, patch
//	  core                 pods                               list, watch
//	  core                 services                           list, watch
//	  core                 services/status                    patch
//	  apps                 statefulsets                       get
//	  kubevirt.io          virtualmachines                    get
//	  kubevirt.io          virtualmachineinstances            get
//	  causeway-net.github.io  egressgateways                  list, watch
//	  causeway-net.github.io  egressgateways/status           update
//	  causeway-net.github.io  nodeshards                      list, watch, create, update, delete
//	  events.k8s.io        events                             create, patch
//	  networking.k8s.io    servicecidrs                       list
//	  networking.k8s.io    networkpolicies                    list, watch
//	  policy.networking.k8s.io  clusternetworkpolicies         list
//	  policy.networking.k8s.io  clusternetworkpolicies/status  patch
//	  projectcalico.org    ippools                            list, watch, create, patch, delete
//	  projectcalico.org    ippools/status                     patch
//	  projectcalico.org    ipamblocks                         list, watch, create, update, delete
//	  projectcalico.org    bfdconfigurations                  list, watch
//	  projectcalico.org    bgpfilters                         list, watch
//	  projectcalico.org    caliconodestatuses                 list, watch
//	  projectcalico.org    globalnetworksets                  list, watch
//	  projectcalico.org    networksets                        list, watch
//	  projectcalico.org    bgpconfigurations                  list, watch, create
//	  projectcalico.org    bgpconfigurations default          patch
//	  projectcalico.org    felixconfigurations                list, watch, create
//	  projectcalico.org    felixconfigurations default        patch
//	  projectcalico.org    hostendpoints                      list, watch, create, update, delete
//	  projectcalico.org    ipamconfigurations                 list, watch, create
//	  projectcalico.org    ipamconfigurations default         patch
//	  projectcalico.org    ipreservations                     list, watch
//	  projectcalico.org    kubecontrollersconfigurations      list, watch, create
//	  projectcalico.org    kubecontrollersconfigurations default  patch
//	  projectcalico.org    kubecontrollersconfigurations/status  update
//	  projectcalico.org    clusterinformations                get, create, patch
//	  projectcalico.org    tiers                              list, watch, create, patch
//	  projectcalico.org    tiers/status                       patch
//	  projectcalico.org    networkpolicies                    list, watch
//	  projectcalico.org    globalnetworkpolicies              list, watch
//	  projectcalico.org    stagednetworkpolicies              list, watch
//	  projectcalico.org    stagedglobalnetworkpolicies        list, watch
//	  projectcalico.org    stagedkubernetesnetworkpolicies    list, watch
//
// Only the takeover mode reads or writes IPAMHandles and BlockAffinities. Package takeover/controller lists its permissions.
package controller
