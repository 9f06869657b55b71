package check

import (
	"context"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/hostlocal"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/takeover/detect"
)

// checkHostLocalConfig reports whether host-local assigns the addresses, and Calico routes them, by podCIDR.
func (c *checker) checkHostLocalConfig(calico []string) bool {
	if c.cluster.CNI == nil {
		c.block("Calico uses host-local IPAM, and its network configuration is a file on the nodes, which this check cannot read.",
			"Pass the configuration to the init container install-cni in CNI_NETWORK_CONFIG, or follow docs/guides/migration.md.", calico...)
		return false
	}
	ipam := c.cluster.CNI.Calico().IPAM
	switch _, _, err := ipam.Families(); {
	case ipam.Type != hostlocal.Type:
		c.block("calico-node has USE_POD_CIDR, but the network configuration does not use host-local IPAM.", "Remove the variable from calico-node and Typha.", calico...)
	case err != nil:
		c.block("Calico uses host-local IPAM with settings that IPPools cannot express.", migrate, "ipam: "+err.Error())
	case ipam.DataDir != "" && path.Clean(ipam.DataDir) != hostlocal.DataDir:
		c.block("The agents read the files of host-local IPAM only in "+hostlocal.DataDir+".", migrate, "ipam: dataDir is "+ipam.DataDir)
	case !c.Calico.UsesPodCIDR():
		c.block("Calico uses host-local IPAM without USE_POD_CIDR, so a tunnel and a pod can get the same address.", "Set USE_POD_CIDR=true in calico-node and Typha.", calico...)
	default:
		for _, container := range c.cluster.DaemonSet.Spec.Template.Spec.InitContainers {
			if container.Name == "upgrade-ipam" {
				c.block("The init container upgrade-ipam deletes the files of host-local IPAM whenever calico-node starts.",
					"Remove the container, and restart the pods that are older than their calico-node.", calico...)
			}
		}
		return true
	}
	return false
}

// hostLocalAssigns reports whether pods get addresses of the family of cidr.
func (c *checker) hostLocalAssigns(cidr netip.Prefix) bool {
	v4, v6, _ := c.cluster.CNI.Calico().IPAM.Families() // checkHostLocalConfig has reported an error
	return cidr.Addr().Is4() && v4 || cidr.Addr().Is6() && v6
}

// checkHostLocal replaces checkIPAM. The agents compare the pods with host-local's files while they stand by.
func (c *checker) checkHostLocal(ctx context.Context, snap *model.Snapshot) error {
	before := len(c.Blockers)
	for i := range snap.Nodes {
		c.checkPodCIDRs(&snap.Nodes[i], snap.Pools)
	}
	suspects := map[netip.Addr][]*pod{}
	for addr, pods := range c.addresses {
		if len(pods) > 1 || !inPodCIDR(snap.Node(pods[0].node), addr) {
			suspects[addr] = pods
		}
	}
	current, err := c.readAgain(ctx, suspects)
	if err != nil {
		return err
	}
	const remedy = "Delete these pods, so that their replacements get new addresses."
	for addr, pods := range suspects {
		pods = slices.DeleteFunc(slices.Clone(pods), func(p *pod) bool { return !slices.Contains(current[p.uid], addr) })
		for _, p := range pods {
			if len(pods) > 1 {
				c.block("Several pods have the same address.", remedy, fmt.Sprintf("%s: %s", p, addr))
			} else if n := snap.Node(p.node); n != nil && !inPodCIDR(n, addr) {
				c.block("These pods have addresses outside the podCIDRs of their Node.", remedy, fmt.Sprintf("%s: %s", p, addr))
			}
		}
	}
	if err := c.checkOldBlocks(ctx, snap); err != nil {
		return err
	}
	if len(c.Blockers) == before {
		c.Same = append(c.Same, fmt.Sprintf("The addresses of %s, and the route of each podCIDR. No pod restarts.", plural.Count(c.Pods, "pod", "pods")))
	}
	c.differ("Causeway's IPAM replaces host-local, and applies IPReservations and the annotations that select pools or addresses.",
		"Remove those that must not apply. Add the annotation "+watch.AnnotationUsePodCIDR+`: "true" to your IPPool manifests.`)
	return nil
}

func inPodCIDR(n *model.Node, addr netip.Addr) bool {
	return n != nil && slices.ContainsFunc(n.PodCIDRs, func(cidr netip.Prefix) bool { return cidr.Contains(addr) })
}

// checkPodCIDRs checks that the pools give a node's new pods the addresses that host-local would.
func (c *checker) checkPodCIDRs(n *model.Node, pools []model.Pool) {
	if !slices.ContainsFunc(n.PodCIDRs, c.hostLocalAssigns) {
		c.block("These Nodes have no podCIDR, so their pods get no addresses.", "Set .spec.podCIDRs, or delete the Nodes.", "Node "+n.Name)
	}
	for _, cidr := range n.PodCIDRs {
		if !c.hostLocalAssigns(cidr) {
			continue
		}
		i := slices.IndexFunc(pools, func(p model.Pool) bool { return model.Covers(p.CIDR, cidr) })
		if i < 0 {
			c.block("No IPPool contains these podCIDRs.", "Create an IPPool for the cluster's pod range.", fmt.Sprintf("Node %s: %s", n.Name, cidr))
			continue
		}
		switch p, name := &pools[i], "IPPool "+pools[i].Name; {
		case p.VXLANMode != model.EncapNever:
			c.block("VXLAN cannot be taken over with host-local IPAM: Causeway's VXLAN routes need IPAMBlocks of all nodes.", migrate, name)
		case cidr.Bits() > p.BlockSize:
			c.block("These pools have blocks that are larger than a podCIDR.", "Calico does not use their blockSize. Create them again with this value.", fmt.Sprintf("%s: blockSize %d", name, cidr.Bits()))
		case p.Disabled || p.Manual || p.NamespaceSelector != nil || !p.NodeSelector.Matches(n.Labels) || !p.Allows(model.UseWorkload) ||
			p.IPIPMode != model.EncapNever && !p.Allows(model.UseTunnel):
			c.block("These pools contain podCIDRs, but have limits that host-local ignores. New pods or tunnels would get no addresses.",
				"Remove disabled, assignmentMode, allowedUses, nodeSelector and namespaceSelector from them.", name)
		}
	}
}

// checkOldBlocks checks that nodes can create the blocks of their podCIDRs. Blocks remain from the time before USE_POD_CIDR was set.
func (c *checker) checkOldBlocks(ctx context.Context, snap *model.Snapshot) error {
	if !snap.IPAM.AutoAllocateBlocks {
		c.block("Causeway must create IPAMBlocks for the podCIDRs.", "Set autoAllocateBlocks: true.", "IPAMConfig default")
	}
	blocks := convert.Stored.WithResource("ipamblocks")
	if served, err := c.client.Serves(ctx, blocks); err != nil {
		return err
	} else if !served {
		c.block("Causeway must create IPAMBlocks for the podCIDRs.", "Install all CRDs of this version of Calico.", "CustomResourceDefinition "+blocks.GroupResource().String())
	}
	return c.client.Each(ctx, blocks, func(o *unstructured.Unstructured) {
		affinity := detect.Field(o, "spec", "affinity")
		owner := strings.TrimPrefix(affinity, "host:")
		cidr, _ := netip.ParsePrefix(detect.Field(o, "spec", "cidr")) // an invalid one is in no pool
		taken := c.nodes[owner] != nil && c.nodes[owner].taken
		if !taken && !strings.HasPrefix(affinity, "virtual:") && (!snap.InPool(cidr) || !inPodCIDR(snap.Node(owner), cidr.Addr())) {
			c.block("These IPAMBlocks do not match the podCIDR of their node. Calico ignores them, but Causeway would route them.",
				"Delete them: kubectl delete ipamblocks.crd.projectcalico.org NAME", "IPAMBlock "+o.GetName())
		}
	})
}
