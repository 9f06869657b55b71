package controller

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
)

var discard = slog.New(slog.DiscardHandler)

func nets(in ...string) []netip.Prefix {
	var out []netip.Prefix
	for _, s := range in {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}

func TestDefaultPools(t *testing.T) {
	kubeadm := func(s string) cidrSetting { return cidrSetting{"podSubnet of kubeadm", s} }
	proxy := func(s string) cidrSetting { return cidrSetting{"clusterCIDR of kube-proxy", s} }
	for name, tc := range map[string]struct {
		d    Defaults
		e    clusterNetworks
		want string // the pools, or "! " and a substring of the error
	}{
		"nothing is known":               {Defaults{}, clusterNetworks{}, "! the pod CIDR is unknown"},
		"only podCIDRs":                  {Defaults{}, clusterNetworks{podCIDRs: nets("10.244.0.0/24")}, "! such as 10.244.0.0/24"},
		"kubeadm":                        {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16")}}, "10.244.0.0/16/26"},
		"kubeadm, two families":          {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16, fd00::/48")}}, "10.244.0.0/16/26 fd00::/48/122"},
		"host bits, as Kubernetes":       {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.7.1/16")}}, "10.244.0.0/16/26"},
		"kube-proxy":                     {Defaults{}, clusterNetworks{pods: []cidrSetting{proxy("fd00::/48")}}, "fd00::/48/122"},
		"both agree":                     {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16"), proxy("10.244.0.0/16")}}, "10.244.0.0/16/26"},
		"one family from each":           {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16"), proxy("fd00::/48")}}, "10.244.0.0/16/26 fd00::/48/122"},
		"they differ":                    {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16"), proxy("10.245.0.0/16")}}, "! podSubnet of kubeadm is 10.244.0.0/16, but clusterCIDR of kube-proxy is 10.245.0.0/16"},
		"malformed":                      {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("ten")}}, `! podSubnet of kubeadm is "ten"`},
		"podCIDRs confirm":               {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16")}, podCIDRs: nets("10.244.3.0/24", "fd00::/64")}, "10.244.0.0/16/26"},
		"podCIDRs contradict":            {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16")}, podCIDRs: nets("10.1.3.0/24")}, "! a Node's podCIDR is 10.1.3.0/24"},
		"flag takes precedence":          {Defaults{V4: PoolOptions{CIDR: "10.9.0.0/16"}}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16")}, podCIDRs: nets("10.1.3.0/24")}, "10.9.0.0/16/26"},
		"one family by setting":          {Defaults{V4: PoolOptions{CIDR: "10.9.0.0/16"}}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16,fd00::/48")}}, "10.9.0.0/16/26 fd00::/48/122"},
		"one family not at all":          {Defaults{V4: PoolOptions{CIDR: NoPool}}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16,fd00::/48")}}, "fd00::/48/122"},
		"neither family":                 {Defaults{V4: PoolOptions{CIDR: NoPool}, V6: PoolOptions{CIDR: NoPool}}, clusterNetworks{}, ""},
		"none":                           {Defaults{None: true}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/16")}}, ""},
		"overlaps the Service CIDR":      {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.0.0.0/8")}, services: nets("10.96.0.0/12")}, "! the Service CIDR 10.96.0.0/12"},
		"overlaps the Service CIDR, set": {Defaults{V4: PoolOptions{CIDR: "10.96.5.0/24"}}, clusterNetworks{services: nets("10.96.0.0/12")}, "! --ipv4-pool is 10.96.5.0/24"},
		"a node's address":               {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.0.0.0/16")}, nodes: []nodeAddress{{netip.MustParseAddr("10.0.0.7"), "n"}}}, "! contains the address 10.0.0.7 of Node n"},
		"smaller than a block":           {Defaults{}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/28")}}, "! .spec.blockSize"},
		"a block size that fits":         {Defaults{V4: PoolOptions{BlockSize: 28}}, clusterNetworks{pods: []cidrSetting{kubeadm("10.244.0.0/28")}}, "10.244.0.0/28/28"},
		"addresses that pods never use":  {Defaults{V4: PoolOptions{CIDR: "169.254.0.0/17"}}, clusterNetworks{}, "! 169.254.0.0/16"},
	} {
		got, err := tc.d.pools(tc.e)
		var out []string
		for _, p := range got {
			out = append(out, fmt.Sprintf("%s/%d", p.Spec.CIDR, p.Spec.BlockSize))
		}
		if words, bad := strings.CutPrefix(tc.want, "! "); bad {
			if err == nil || !strings.Contains(err.Error(), words) {
				t.Errorf("%s: %v, error %v; want %q in it", name, out, err, words)
			}
			continue
		}
		if err != nil || strings.Join(out, " ") != tc.want {
			t.Errorf("%s: %v, error %v; want %s", name, out, err, tc.want)
		}
	}
}

func TestDefaultsCheck(t *testing.T) {
	for name, tc := range map[string]struct {
		d    Defaults
		want string
	}{
		"fine":                    {Defaults{V4: PoolOptions{IPIP: "CrossSubnet", NATOutgoing: true}, V6: PoolOptions{VXLAN: "Always"}}, ""},
		"not a network":           {Defaults{V4: PoolOptions{CIDR: "10.0.0.1/16"}}, "10.0.0.0/16"},
		"not even an address":     {Defaults{V6: PoolOptions{CIDR: "x"}}, `"x"`},
		"the other family":        {Defaults{V4: PoolOptions{CIDR: "fd00::/64"}}, "other IP family"},
		"no mode":                 {Defaults{V4: PoolOptions{IPIP: "Off"}}, "Never"},
		"both encapsulations":     {Defaults{V4: PoolOptions{IPIP: "Always", VXLAN: "Always"}}, "one of them must be Never"},
		"block too large":         {Defaults{V4: PoolOptions{BlockSize: 19}}, "20"},
		"no selector":             {Defaults{V6: PoolOptions{NodeSelector: "has("}}, "nodeSelector"},
		"NoPool ignores the rest": {Defaults{V4: PoolOptions{CIDR: NoPool, BlockSize: 7}}, ""},
	} {
		err := tc.d.check()
		if tc.want == "" && err != nil || tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: %v, want %q", name, err, tc.want)
		}
	}
}
