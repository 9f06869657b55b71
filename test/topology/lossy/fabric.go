// Package lossy builds a two-tier fabric whose links and routers can lose packets, for the tests and the benchmark of
// link probes.
//
//	            spine1    spine2               each ToR has a link to each spine
//	tor1a tor1b    tor2a tor2b    tor3a tor3b
//	  n1   n2        n3   n4        n5   n6    eth1 leads to ToR a, and eth2 to ToR b
package lossy

import (
	"embed"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
)

//go:embed templates
var templateFiles embed.FS

var templates = template.Must(template.ParseFS(templateFiles, "templates/*"))

// Device is a node or a router. IPv4 and IPv6 are on its loopback.
type Device struct {
	Name       string
	Rack, AS   int
	IPv4, IPv6 netip.Addr
	Ports      []*Port // the uplinks are first
}

// Port is one end of a link.
type Port struct {
	Device     *Device
	Name       string
	IPv4, IPv6 netip.Addr
	Peer       *Port
}

// MAC is fixed, because FRR orders the next hops of an IPv6 route by their link-local addresses.
func (p *Port) MAC() string {
	b := p.IPv4.As4()
	return fmt.Sprintf("02:00:00:00:%02x:%02x", b[2], b[3])
}

// Uplinks returns the two ports of a node or ToR that lead to the next tier.
func (d *Device) Uplinks() []*Port { return d.Ports[:2] }

// Owns reports whether the address is on one of the device's interfaces.
func (d *Device) Owns(a netip.Addr) bool {
	return a == d.IPv4 || a == d.IPv6 || slices.ContainsFunc(d.Ports, func(p *Port) bool { return a == p.IPv4 || a == p.IPv6 })
}

// The devices of the fabric.
var Spines, ToRs, Nodes = wire()

func wire() (spines, tors, nodes []*Device) {
	links := 0
	add := func(name string, rack, host, as int, above []*Device) *Device {
		d := &Device{Name: name, Rack: rack, AS: as, IPv4: address("10.0.%d.%d", rack, host), IPv6: address("fd00:0:%d::%d", rack, host)}
		for _, router := range above {
			links++
			upper, lower := router.addPort(links, 1), d.addPort(links, 2)
			upper.Peer, lower.Peer = lower, upper
		}
		return d
	}
	spines = []*Device{add("spine1", 0, 1, 65000, nil), add("spine2", 0, 2, 65000, nil)}
	for rack := 1; rack <= 3; rack++ {
		for i, side := range "ab" {
			tors = append(tors, add(fmt.Sprintf("tor%d%c", rack, side), rack, i+1, 65101+len(tors), spines))
		}
		for n := 2*rack - 1; n <= 2*rack; n++ {
			nodes = append(nodes, add(fmt.Sprint("n", n), rack, 10+n, 65200+n, tors[len(tors)-2:]))
		}
	}
	return spines, tors, nodes
}

func (d *Device) addPort(link, host int) *Port {
	p := &Port{Device: d, Name: fmt.Sprint("eth", len(d.Ports)+1), IPv4: address("10.1.%d.%d", link, host), IPv6: address("fd00:1:%d::%d", link, host)}
	d.Ports = append(d.Ports, p)
	return p
}

func address(format string, args ...any) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf(format, args...))
}

// Options select a variant of the fabric.
type Options struct {
	Mode       string // of the annotation link-probes; empty: no continuous probes
	Unnumbered bool   // the links have only link-local addresses
	// DefaultHash makes the routers and nodes hash only addresses, as Linux does by default.
	DefaultHash bool
	// HashSeed varies the routers' ECMP hashes. It has no effect before Linux 6.11.
	HashSeed uint16
}

// Write writes the topology and its manifests to a directory, and returns the path of the topology file.
func Write(dir string, o Options) (string, error) {
	if err := os.MkdirAll(filepath.Join(dir, "manifests"), 0o755); err != nil {
		return "", err
	}
	if _, err := os.Stat("/proc/sys/net/ipv4/fib_multipath_hash_seed"); err != nil {
		o.HashSeed = 0
	}
	routers := slices.Concat(Spines, ToRs)
	all := map[string]any{"Options": o, "Routers": routers, "Nodes": Nodes, "Lower": slices.Concat(ToRs, Nodes)}
	files := map[string]string{
		"lossy.clab.yml":       render("topology.tmpl", all),
		"daemons":              render("daemons", nil),
		"vtysh.conf":           "service integrated-vtysh-config\n",
		"manifests/pools.yaml": render("pools.tmpl", nil),
		"manifests/bgp.yaml":   BGPConfiguration(o.Mode),
		"manifests/key.yaml":   Secret("first"),
	}
	for _, d := range routers {
		files[d.Name+".conf"] = render("router.tmpl", map[string]any{"Options": o, "Device": d})
	}
	for _, d := range Nodes {
		files["manifests/"+d.Name+".yaml"] = render("node.tmpl", map[string]any{"Options": o, "Device": d})
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	return filepath.Join(dir, "lossy.clab.yml"), nil
}

// BGPConfiguration returns the manifest bgp.yaml for a value of Options.Mode.
func BGPConfiguration(mode string) string { return render("bgp.tmpl", mode) }

// Secret returns the manifest key.yaml. Each name yields another key.
func Secret(name string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: causeway-announce, namespace: kube-system}, stringData: {key: key-%032s}}\n", name)
}

func render(name string, values any) string {
	var text strings.Builder
	if err := templates.ExecuteTemplate(&text, name, values); err != nil {
		panic(err)
	}
	return text.String()
}
