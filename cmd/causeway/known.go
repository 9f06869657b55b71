package main

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/model"
)

// podLinks returns the host ends of the pods' links with their owners and routed addresses.
func (a *agent) podLinks() ([]model.Endpoint, error) {
	links, err := felix.PodLinks(route.DefaultProtocol)
	if err != nil {
		return nil, err
	}
	owners, err := ownedLinks(a.o.procSys)
	if err != nil {
		return nil, err
	}
	for i := range links {
		owner := owners[links[i].HostInterface]
		links[i].Key, links[i].Network = owner.Key, owner.Network
		a.startLinks = append(a.startLinks, links[i].HostInterface)
	}
	return links, nil
}

// ownedLinks are the host's ends of pods' links, by name.
func ownedLinks(procSys string) (map[string]veth.Owner, error) {
	wirer, err := veth.New(procSys)
	if err != nil {
		return nil, err
	}
	defer wirer.Close()
	return wirer.Owned()
}

// unidentified reports whether an endpoint is a pod's and lacks the pod's name. The link of a container that is not a
// pod is named after the container.
func unidentified(ep model.Endpoint) bool {
	return ep.Wired() && ep.Pod == "" && ep.HostInterface != veth.HostName(ep.Key, "", "")
}

// identify sets the pod names and UIDs of restored endpoints from the Kubernetes API.
func (a *agent) identify(ctx context.Context, eps []model.Endpoint) error {
	if a.data.clients == nil {
		return nil
	}
	pods, err := a.nodePods(ctx)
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

// linkWarnings reports each link that existed at the start and has no identified pod.
func (a *agent) linkWarnings() []string {
	if len(a.startLinks) == 0 {
		return nil
	}
	identified := map[string]bool{}
	for _, ep := range a.ipam.Endpoints() {
		identified[ep.HostInterface] = !unidentified(ep)
	}
	lost := a.ipam.Lost()
	var out []string
	for _, name := range a.startLinks {
		switch {
		case identified[name] || !felix.LinkExists(name):
		case slices.ContainsFunc(lost, func(ep model.Endpoint) bool { return ep.HostInterface == name }):
			out = append(out, fmt.Sprintf("link %s is not in the journal: it keeps its rules until the datastore was read", name))
		default:
			out = append(out, fmt.Sprintf("link %s belongs to no known pod, so its traffic is dropped: restart the pod (see ip link show %s), or delete the link", name, name))
		}
	}
	return out
}
