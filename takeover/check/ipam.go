package check

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/takeover/detect"
)

// checkIPAM compares the blocks with the pods' addresses and with the BlockAffinities.
func (c *checker) checkIPAM(ctx context.Context) error {
	if c.Calico.UsesPodCIDR() {
		return nil // see checkHostLocal
	}
	owners := map[string]string{}        // the node of each block, by CIDR
	allocated := map[netip.Addr]string{} // the holder of each address of a running pod; "" if it has no name
	blocks := 0
	err := c.client.Each(ctx, convert.Stored.WithResource("ipamblocks"), func(o *unstructured.Unstructured) {
		if convert.Deleted(o) {
			return
		}
		blocks++
		block, _ := c.addConverted(c.convert(o)).(*v3.IPAMBlock)
		if block == nil {
			return
		}
		if node, ok := strings.CutPrefix(detect.Field(o, "spec", "affinity"), "host:"); ok {
			owners[block.Spec.CIDR] = node
		}
		c.noteAllocations(&block.Spec, allocated)
	})
	if err != nil {
		return err
	}
	before := len(c.Blockers)
	err = c.client.Each(ctx, convert.Stored.WithResource("blockaffinities"), func(o *unstructured.Unstructured) {
		spec := func(field string) string { return detect.Field(o, "spec", field) }
		owner := owners[spec("cidr")]
		if spec("state") == "confirmed" && !convert.Deleted(o) && owner != "" && owner != spec("node") {
			c.block("A block has two owners, and Calico advertises it from both nodes.",
				"Delete the stale object: kubectl delete blockaffinities.crd.projectcalico.org NAME",
				fmt.Sprintf("BlockAffinity %s: names %s, but the block %s belongs to %s", o.GetName(), spec("node"), spec("cidr"), owner))
		}
	})
	if err != nil {
		return err
	}
	if err := c.checkAddresses(ctx, allocated); err != nil {
		return err
	}
	if len(c.Blockers) == before {
		c.Same = append(c.Same, fmt.Sprintf("The addresses of %s in %s. No pod restarts.", plural.Count(c.Pods, "pod", "pods"), plural.Count(blocks, "block", "blocks")))
	}
	return nil
}

func (c *checker) noteAllocations(block *v3.IPAMBlockSpec, allocated map[netip.Addr]string) {
	cidr, err := netip.ParsePrefix(block.CIDR)
	if err != nil {
		return // checkObjects reports an invalid block
	}
	addr := cidr.Masked().Addr()
	for _, i := range block.Allocations {
		if i != nil && *i >= 0 && *i < len(block.Attributes) && c.addresses[addr] != nil {
			attribute := &block.Attributes[*i]
			owner := attribute.ActiveOwnerAttrs
			c.dropAlternate(addr, attribute.AlternateOwnerAttrs)
			switch {
			case attribute.ReleasedAt != nil:
			case owner["pod"] != "":
				allocated[addr] = (&pod{namespace: owner["namespace"], name: owner["pod"]}).String()
			case strings.HasSuffix(owner["type"], "TunnelAddress") || strings.HasSuffix(owner["type"], "TunnelAddressV6"):
				allocated[addr] = "the tunnel of " + owner["node"]
			default:
				allocated[addr] = ""
			}
		}
		addr = addr.Next()
	}
}

// dropAlternate exempts the second pod of a migrating virtual machine from the search for duplicate addresses.
func (c *checker) dropAlternate(addr netip.Addr, holder map[string]string) {
	c.addresses[addr] = slices.DeleteFunc(c.addresses[addr], func(p *pod) bool {
		return p.namespace == holder["namespace"] && p.name == holder["pod"]
	})
	if len(c.addresses[addr]) == 0 {
		delete(c.addresses, addr)
	}
}

func (c *checker) checkAddresses(ctx context.Context, allocated map[netip.Addr]string) error {
	suspects := map[netip.Addr][]*pod{}
	for addr, pods := range c.addresses {
		if holder, ok := allocated[addr]; !ok || len(pods) > 1 || holder != "" && holder != pods[0].String() {
			suspects[addr] = pods
		}
	}
	current, err := c.readAgain(ctx, suspects)
	if err != nil {
		return err
	}
	var twice, unallocated, foreign []string
	for addr, pods := range suspects {
		pods = slices.DeleteFunc(pods, func(p *pod) bool { return !slices.Contains(current[p.uid], addr) })
		switch holder, ok := allocated[addr]; {
		case len(pods) == 0:
		case len(pods) > 1:
			twice = append(twice, fmt.Sprintf("%s: %s", addr, strings.Trim(fmt.Sprint(pods), "[]")))
		case !ok:
			unallocated = append(unallocated, fmt.Sprintf("%s: %s", pods[0], addr))
		case holder != "" && holder != pods[0].String():
			foreign = append(foreign, fmt.Sprintf("%s: %s is allocated to %s", pods[0], addr, holder))
		}
	}
	const remedy = "Delete these pods, so that their replacements get new addresses. `calicoctl ipam check` shows details."
	if len(twice) > 0 {
		c.block("Several pods have the same address.", remedy, twice...)
	}
	if len(unallocated) > 0 {
		c.block("These pods have addresses that no IPAMBlock has allocated, so a new pod can get them too.", remedy, unallocated...)
	}
	if len(foreign) > 0 {
		c.block("These pods have addresses that are allocated to another owner.", remedy, foreign...)
	}
	return nil
}

// maxGets is the number of addresses above which one list of all pods is faster than a request for each pod.
const maxGets = 500

// readAgain returns the present addresses of the suspects. A pod that was deleted between the lists of pods and of blocks
// has no allocation, and is no fault.
func (c *checker) readAgain(ctx context.Context, suspects map[netip.Addr][]*pod) (map[types.UID][]netip.Addr, error) {
	current := map[types.UID][]netip.Addr{}
	note := func(p *corev1.Pod) { current[p.UID] = addressesOf(p) }
	if len(suspects) > maxGets {
		return current, detect.EachItem(ctx, "pods", c.client.Core.CoreV1().Pods("").List, note)
	}
	for _, pods := range suspects {
		for _, p := range pods {
			now, err := c.client.Core.CoreV1().Pods(p.namespace).Get(ctx, p.name, metav1.GetOptions{})
			if err == nil {
				note(now)
			} else if !apierrors.IsNotFound(err) {
				return nil, fmt.Errorf("get %s: %w", p, err)
			}
		}
	}
	return current, nil
}
