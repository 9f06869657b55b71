package main

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// inventory finds this node's pods in the kernel and in the Kubernetes API. IPAM uses it to repair its journal and to
// detect leaked addresses.
type inventory struct {
	node, procSys string
	clients       *kubeapi.Clients // nil without Kubernetes
	startLinks    []string         // names of the pods' links at the agent's start
}

// links returns the host ends of the pods' links with their owners and routed addresses.
func (v *inventory) links() ([]model.Endpoint, error) {
	links, err := felix.PodLinks(felix.RouteProtocol)
	if err != nil {
		return nil, err
	}
	owners, err := veth.Owners(v.procSys)
	if err != nil {
		return nil, err
	}
	for i := range links {
		owner := owners[links[i].HostInterface]
		links[i].Key, links[i].Network = owner.Key, owner.Network
		v.startLinks = append(v.startLinks, links[i].HostInterface)
	}
	return links, nil
}

// identify sets the pod names and UIDs of restored endpoints from the Kubernetes API.
func (v *inventory) identify(ctx context.Context, eps []model.Endpoint) error {
	if v.clients == nil {
		return nil
	}
	pods, err := v.nodePods(ctx)
	if err != nil {
		return err
	}
	for i := range eps {
		identifyAmong(&eps[i], pods)
	}
	return nil
}

// identifyAmong finds an endpoint's pod by the link name. A pod with other addresses is a successor with the same name.
func identifyAmong(ep *model.Endpoint, pods []corev1.Pod) {
	ep.Namespace, ep.Pod = "", ""
	for i := range pods {
		p := &pods[i]
		if veth.HostName(ep.Key, p.Namespace, p.Name) != ep.HostInterface {
			continue
		}
		// A pod's status lists the addresses of eth0 only.
		if len(p.Status.PodIPs) == 0 || ep.Key.IfName != "eth0" || slices.ContainsFunc(p.Status.PodIPs, func(ip corev1.PodIP) bool {
			addr, err := netip.ParseAddr(ip.IP)
			return err == nil && slices.Contains(ep.Addresses, addr.Unmap())
		}) {
			ep.Namespace, ep.Pod, ep.PodUID = p.Namespace, p.Name, string(p.UID)
		}
	}
}

// faults reports each link that existed at the start and has no identified pod.
func (v *inventory) faults(allocator *ipam.Allocator) (out fault.List) {
	if len(v.startLinks) == 0 {
		return nil
	}
	identified := map[string]bool{}
	for _, ep := range allocator.Endpoints() {
		identified[ep.HostInterface] = !veth.Unidentified(ep)
	}
	lost := allocator.Lost()
	for _, name := range v.startLinks {
		switch {
		case identified[name] || !felix.LinkExists(name):
		case slices.ContainsFunc(lost, func(ep model.Endpoint) bool { return ep.HostInterface == name }):
			out.Addf(faultNotInJournal, "link "+name, "link %s is not in the journal: it keeps its rules until the datastore was read", name)
		default:
			out.Addf(faultUnknownLink, "link "+name, "link %s belongs to no known pod, so its traffic is dropped: restart the pod (see ip link show %s), or delete the link", name, name)
		}
	}
	return out
}

var (
	faultNotInJournal = fault.Declare("pod-not-in-journal", fault.Warning,
		"A running pod is missing from the agent's journal, and keeps its rules.", "Check that the agent can read the datastore.").CausedBy("datastore-unavailable", "credentials-rejected")
	faultUnknownLink = fault.Declare("pod-unknown", fault.Critical,
		"A link belongs to no known pod, so its traffic is dropped.", "Restart the pod, or delete the link.")
)
