package main

import (
	"context"
	"fmt"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/ipam"
)

// claimants returns which addresses somebody knows besides the block: the kernel, by a route or by
// the link of the container (which lives as long as its network namespace, that is as long as the
// runtime knows it), or a pod of this node in the API, which is read here and not taken from a watch
// that may be behind.
func (a *agent) claimants(ctx context.Context, strays []ipam.Stray) (map[netip.Addr]bool, error) {
	addrs := make([]netip.Addr, len(strays))
	for i, s := range strays {
		addrs[i] = s.Addr
	}
	out, err := felix.Attached(addrs)
	if err != nil {
		return nil, err
	}
	links, err := ownedLinks(a.o.procSys)
	if err != nil {
		return nil, err
	}
	linked(out, links, strays)
	if a.data.clients == nil {
		return out, nil
	}
	pods, err := a.nodePods(ctx)
	if err != nil {
		return nil, err
	}
	claimed(out, pods, strays)
	return out, nil
}

// nodePods lists the pods of this node in the Kubernetes API.
func (a *agent) nodePods(ctx context.Context) ([]corev1.Pod, error) {
	pods, err := a.data.clients.Core.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", a.o.nodeName).String(),
	})
	if err != nil {
		return nil, fmt.Errorf("list the pods of this node: %w", err)
	}
	return pods.Items, nil
}

// linked adds the strays whose containers have a link.
func linked(known map[netip.Addr]bool, links map[string]veth.Owner, strays []ipam.Stray) {
	for _, owner := range links {
		for _, s := range strays {
			if s.Network == owner.Network && s.ContainerID == owner.Key.ContainerID {
				known[s.Addr] = true
			}
		}
	}
}

// claimed adds the strays that pods claim: by an address in their status, or, while that has
// none, by name. A pod that has run to its end claims nothing.
func claimed(known map[netip.Addr]bool, pods []corev1.Pod, strays []ipam.Stray) {
	nameless := map[string]bool{}
	for i := range pods {
		p := &pods[i]
		switch {
		case p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed:
			continue
		case len(p.Status.PodIPs) == 0:
			nameless[p.Namespace+"/"+p.Name] = true
		}
		for _, ip := range p.Status.PodIPs {
			if addr, err := netip.ParseAddr(ip.IP); err == nil {
				known[addr.Unmap()] = true
			}
		}
	}
	for _, s := range strays {
		if nameless[s.Namespace+"/"+s.Pod] {
			known[s.Addr] = true
		}
	}
}
