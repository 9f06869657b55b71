package machines

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"text/template"
)

// variant describes a fabric. The templates in testdata use the exported names.
type variant struct {
	name string
	// BGP is "external" (an AS for each node), "reflected" (an AS for each rack), "mesh" (all nodes in rack 1) or empty.
	BGP                               string
	BIRD, VXLAN, WireGuard, StrictRPF bool
}

var variants = []variant{
	{name: "ebgp", BGP: "external"},
	{name: "reflectors", BGP: "reflected"},
	{name: "mesh", BGP: "mesh"},
	{name: "bird", BGP: "external", BIRD: true},
	{name: "strict-rpf", BGP: "external", StrictRPF: true},
	{name: "vxlan-bgp", BGP: "external", VXLAN: true},
	{name: "vxlan-only", VXLAN: true},
	{name: "wireguard", BGP: "external", WireGuard: true},
}

// pair is an IPv4 and an IPv6 address.
type pair [2]netip.Addr

func pairOf(v4, v6 string, args ...any) pair {
	return pair{netip.MustParseAddr(fmt.Sprintf(v4, args...)), netip.MustParseAddr(fmt.Sprintf(v6, args...))}
}

func inRack(rack, host int) pair  { return pairOf("10.%d.0.%d", "fd00:%d::%d", rack, host) }
func onUplink(rack, end int) pair { return pairOf("10.9.%d.%d", "fd00:9:%d::%d", rack, end) }

type speaker struct {
	AS        int
	Addresses pair
}

type host struct {
	speaker
	Name    string
	Rack    int
	ToR     speaker
	Backend string // of policy and of kube-proxy
}

type router struct {
	Name      string
	AS        int
	Links     map[string]pair
	Neighbors []speaker
}

const spineAS = 65000

// Hosts returns the nodes. A migration between n1 and another node changes the policy backend.
func (v variant) Hosts() []host {
	hosts := []host{{Name: "n1", Rack: 1, Backend: "iptables"}, {Name: "n2", Rack: 1, Backend: "nftables"}, {Name: "n3", Rack: 2, Backend: "nftables"}}
	for i := range hosts {
		h := &hosts[i]
		switch v.BGP {
		case "mesh":
			h.AS = 64512
			h.Rack = 1
		case "reflected":
			h.AS = spineAS + h.Rack
		default:
			h.AS = 65011 + i
		}
		h.Addresses = inRack(h.Rack, 11+i)
		h.ToR = speaker{spineAS + h.Rack, inRack(h.Rack, 1)}
	}
	return hosts
}

func (v variant) Routers() (routers []router) {
	spine := router{Name: "spine", AS: spineAS, Links: map[string]pair{"eth9": pairOf("203.0.113.1", "2001:db8:113::1")}}
	for rack := 1; rack <= 2; rack++ {
		tor := router{
			Name:      fmt.Sprint("tor", rack),
			AS:        spineAS + rack,
			Links:     map[string]pair{"eth1": inRack(rack, 1), "eth9": onUplink(rack, 2)},
			Neighbors: []speaker{{spineAS, onUplink(rack, 1)}},
		}
		for _, h := range v.Hosts() {
			if h.Rack == rack && v.BGP != "" {
				tor.Neighbors = append(tor.Neighbors, h.speaker)
			}
		}
		spine.Links[fmt.Sprint("eth", rack)] = onUplink(rack, 1)
		spine.Neighbors = append(spine.Neighbors, speaker{tor.AS, onUplink(rack, 2)})
		routers = append(routers, tor)
	}
	return append(routers, spine)
}

// write writes the lab's files, and returns the path of its topology.
func (v variant) write(t *testing.T) string {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata")))
	config := "frr.conf"
	if v.BIRD {
		config = "bird.conf"
	}
	for _, r := range v.Routers() {
		must(t, os.WriteFile(filepath.Join(dir, r.Name+".conf"), render(t, config, r), 0o644))
	}
	path := filepath.Join(dir, "machines.clab.yml")
	must(t, os.WriteFile(path, render(t, "machines.clab.yml", v), 0o644))
	return path
}

func render(t *testing.T, name string, data any) []byte {
	t.Helper()
	parsed, err := template.ParseFiles(filepath.Join("testdata", name+".tmpl"))
	must(t, err)
	var out bytes.Buffer
	must(t, parsed.Execute(&out, data))
	return out.Bytes()
}
