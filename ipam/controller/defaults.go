package controller

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// NoPool, in place of a CIDR, disables the default pool of an IP family.
const NoPool = "none"

// PoolOptions configures one default pool, like Calico's CALICO_IPV4POOL_* and CALICO_IPV6POOL_* variables.
type PoolOptions struct {
	CIDR             string // empty: detect it in the cluster's settings; NoPool: no pool
	IPIP, VXLAN      string // Never, CrossSubnet or Always; empty means Never
	NATOutgoing      bool
	BlockSize        int // 0: 26 for IPv4, 122 for IPv6
	NodeSelector     string
	DisableBGPExport bool
}

// Defaults configures the pools that are created in a new cluster.
type Defaults struct {
	None   bool // create no pool
	V4, V6 PoolOptions
}

// Calico's names for the default pools.
const (
	defaultPool4 = "default-ipv4-ippool"
	defaultPool6 = "default-ipv6-ippool"
)

// cidrSetting is a list of CIDRs in one piece of cluster configuration.
type cidrSetting struct {
	source string // "podSubnet of ConfigMap kube-system/kubeadm-config"
	text   string // "10.244.0.0/16,fd00::/56"
}

// nodeAddress is an IP address of the Node named owner.
type nodeAddress struct {
	addr  netip.Addr
	owner string
}

// clusterNetworks holds the address ranges and addresses that the cluster is already configured with.
type clusterNetworks struct {
	pods     []cidrSetting  // the default pools' CIDRs come from these
	podCIDRs []netip.Prefix // of Nodes; subsets of the pod CIDR, used only as a cross-check
	nodes    []nodeAddress
	services []netip.Prefix
}

// check rejects settings that are invalid in any cluster.
func (d Defaults) check() error {
	var errs []error
	for _, f := range d.families() {
		if f.o.CIDR == NoPool {
			continue
		}
		cidr := f.o.CIDR
		if cidr == "" {
			cidr = f.sample
		}
		if p, err := netip.ParsePrefix(cidr); err == nil && p.Addr().Is4() != f.v4 {
			errs = append(errs, fmt.Errorf("%s: %s belongs to the other IP family", f.name, cidr))
		} else if _, err := f.pool(cidr); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

type poolFamily struct {
	o      PoolOptions
	v4     bool
	name   string
	flag   string
	sample string // replaces an unset CIDR when the other settings are validated
}

func (d Defaults) families() []poolFamily {
	return []poolFamily{
		{d.V4, true, defaultPool4, "--ipv4-pool", "10.0.0.0/16"},
		{d.V6, false, defaultPool6, "--ipv6-pool", "fd00::/64"},
	}
}

// pool builds the family's default pool and validates it with the agents' rules.
func (f poolFamily) pool(cidr string) (*v3.IPPool, error) {
	p := &v3.IPPool{
		APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindIPPool, Name: f.name,
		Spec: v3.IPPoolSpec{
			CIDR: cidr, BlockSize: f.o.BlockSize, NATOutgoing: f.o.NATOutgoing, DisableBGPExport: f.o.DisableBGPExport,
			IPIPMode: v3.EncapMode(cmp.Or(f.o.IPIP, string(v3.EncapNever))), VXLANMode: v3.EncapMode(cmp.Or(f.o.VXLAN, string(v3.EncapNever))),
			NodeSelector: cmp.Or(f.o.NodeSelector, "all()"), AssignmentMode: v3.AssignmentAutomatic,
			AllowedUses: []v3.IPPoolAllowedUse{v3.IPPoolAllowedUseWorkload, v3.IPPoolAllowedUseTunnel},
		},
	}
	if p.Spec.BlockSize == 0 {
		p.Spec.BlockSize = 122
		if f.v4 {
			p.Spec.BlockSize = 26
		}
	}
	for _, problem := range watch.Check(p, watch.Options{}).Problems {
		if !problem.Ignored {
			return nil, fmt.Errorf("%s: %s %s", f.name, problem.Field, problem.Message)
		}
	}
	return p, nil
}

// pools returns the default pools for a new cluster. A CIDR from the flags takes precedence over the cluster's
// configuration. Missing or contradictory configuration is an error.
func (d Defaults) pools(e clusterNetworks) ([]*v3.IPPool, error) {
	if d.None {
		return nil, nil
	}
	var out []*v3.IPPool
	for _, f := range d.families() {
		cidr, source, err := f.choose(e)
		if err != nil {
			return nil, err
		}
		if !cidr.IsValid() {
			continue
		}
		if err := f.conflict(cidr, source, e); err != nil {
			return nil, err
		}
		p, err := f.pool(cidr.String())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", source, err)
		}
		out = append(out, p)
	}
	if len(out) == 0 && (d.V4.CIDR != NoPool || d.V6.CIDR != NoPool) {
		hint := ""
		if len(e.podCIDRs) > 0 {
			hint = fmt.Sprintf(" (the podCIDRs of Nodes, such as %s, are only subsets of it)", e.podCIDRs[0])
		}
		return nil, fmt.Errorf("the pod CIDR is unknown: the settings of kubeadm, kube-proxy, kube-controller-manager and k3s have none%s; set --ipv4-pool or --ipv6-pool of the controller, or create an IPPool", hint)
	}
	return out, nil
}

// choose returns the family's pod CIDR and where it was configured. It returns the zero Prefix if there is none.
func (f poolFamily) choose(e clusterNetworks) (cidr netip.Prefix, source string, err error) {
	if f.o.CIDR == NoPool {
		return netip.Prefix{}, "", nil
	}
	if f.o.CIDR != "" {
		cidr, err = netip.ParsePrefix(f.o.CIDR)
		if err != nil {
			return netip.Prefix{}, "", fmt.Errorf("%s: %w", f.flag, err)
		}
		return cidr, f.flag, nil
	}
	for _, found := range e.pods {
		list, err := prefixes(found.text)
		if err != nil {
			return netip.Prefix{}, "", fmt.Errorf("%s is %q: %w; set %s", found.source, found.text, err, f.flag)
		}
		for _, p := range list {
			switch {
			case p.Addr().Is4() != f.v4:
			case !cidr.IsValid():
				cidr, source = p, found.source
			case cidr != p && source == found.source:
				return netip.Prefix{}, "", fmt.Errorf("%s lists both %s and %s, but a pool has one CIDR; set %s", source, cidr, p, f.flag)
			case cidr != p:
				return netip.Prefix{}, "", fmt.Errorf("%s is %s, but %s is %s; set %s to the correct one", source, cidr, found.source, p, f.flag)
			}
		}
	}
	if !cidr.IsValid() {
		return cidr, "", nil
	}
	for _, p := range e.podCIDRs {
		if p.Addr().Is4() == f.v4 && !inside(cidr, p) {
			return netip.Prefix{}, "", fmt.Errorf("%s is %s, but a Node's podCIDR is %s, which is outside of it; set %s", source, cidr, p, f.flag)
		}
	}
	return cidr, source, nil
}

// conflict returns an error if cidr overlaps a Service CIDR or contains a Node's address.
func (f poolFamily) conflict(cidr netip.Prefix, source string, e clusterNetworks) error {
	for _, s := range e.services {
		if s.Overlaps(cidr) {
			return fmt.Errorf("%s is %s, which overlaps the Service CIDR %s; set %s to another range", source, cidr, s, f.flag)
		}
	}
	for _, n := range e.nodes {
		if cidr.Contains(n.addr) {
			return fmt.Errorf("%s is %s, which contains the address %s of Node %s; set %s to another range", source, cidr, n.addr, n.owner, f.flag)
		}
	}
	return nil
}

// prefixes parses a comma-separated list of CIDRs and clears their host bits, as Kubernetes does.
func prefixes(text string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for s := range strings.SplitSeq(text, ",") {
		s = strings.TrimSpace(s)
		if s == "" {
			continue
		}
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return nil, err
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

// servesPods reports whether the pool's allowedUses permit pod addresses.
func servesPods(p *v3.IPPool) bool {
	return len(p.Spec.AllowedUses) == 0 || slices.Contains(p.Spec.AllowedUses, v3.IPPoolAllowedUseWorkload)
}
