package handover

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// StateFile is the file in the state directory in which Adopt records the facts that Return needs.
const StateFile = "calico-routes.json"

// defaultMetric is the metric of Causeway's routes, and the kernel's default for IPv6.
const defaultMetric = 1024

// state is the content of StateFile.
type state struct {
	Forms map[class]form `json:"forms"`
	// DeviceProtocol is Felix's deviceRouteProtocol, or 0 if no route has shown it.
	DeviceProtocol int    `json:"deviceProtocol,omitempty"`
	Pools          []pool `json:"pools"`
	// Tunnels6 has the nodes' IPv6 VXLAN addresses, by the MAC of their device.
	Tunnels6 map[string]netip.Addr `json:"tunnels6,omitempty"`
}

type pool struct {
	CIDR      netip.Prefix `json:"cidr"`
	BlockSize int          `json:"blockSize"`
	Encap     string       `json:"encap"`
}

// The values of pool.Encap.
const (
	encapNone  = "unencapsulated"
	encapIPIP  = "ipip"
	encapVXLAN = "vxlan"
)

// class names the routes to which Calico gives the same form, such as "ipv4 vxlan blackhole".
type class string

// form holds the attributes in which Calico's routes differ from Causeway's. Felix deletes a route of another form
// before it adds its own.
type form struct {
	Protocol int        `json:"protocol"`
	Metric   int        `json:"metric"`
	Source   netip.Addr `json:"source,omitzero"`
}

// loadState reads StateFile, and updates it from the snapshot. Without the file, all classes have their default form.
func loadState(cfg Config) *state {
	s := new(state)
	text, err := os.ReadFile(filepath.Join(cfg.StateDir, StateFile))
	if err == nil {
		err = json.Unmarshal(text, s)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("cannot read the saved forms of Calico's routes; using Calico's defaults", "file", StateFile, "error", err)
		s = new(state)
	}
	if s.Forms == nil {
		s.Forms = map[class]form{}
	}
	if cfg.Snapshot != nil {
		s.setCluster(cfg.Snapshot)
	}
	return s
}

func (s *state) save(dir string) error {
	text, err := json.Marshal(s)
	if err == nil {
		err = rundir.Save(filepath.Join(dir, StateFile), text)
	}
	if err != nil {
		return fmt.Errorf("save the forms of Calico's routes: %w", err)
	}
	return nil
}

func (s *state) setCluster(snap *model.Snapshot) {
	enabled := func(m model.EncapMode) bool { return m == model.EncapAlways || m == model.EncapCrossSubnet }
	s.Pools, s.Tunnels6 = nil, map[string]netip.Addr{}
	for i := range snap.Pools {
		p, encap := &snap.Pools[i], encapNone
		if enabled(p.IPIPMode) {
			encap = encapIPIP
		} else if enabled(p.VXLANMode) {
			encap = encapVXLAN
		}
		size := p.BlockSize
		if p.UsePodCIDR { // Calico routes whole podCIDRs, which can have any size
			size = p.CIDR.Bits()
		}
		s.Pools = append(s.Pools, pool{p.CIDR, size, encap})
	}
	for i := range snap.Nodes {
		if end := snap.Nodes[i].Tunnels[model.TunnelVXLAN6]; end.Addr.IsValid() {
			mac, err := net.ParseMAC(end.MAC)
			if err != nil {
				mac = model.TunnelVXLAN6.MAC(snap.Nodes[i].Name)
			}
			s.Tunnels6[mac.String()] = end.Addr
		}
	}
}

// poolOf returns the pool that contains prefix, or the zero pool.
func (s *state) poolOf(prefix netip.Prefix) pool {
	for _, p := range s.Pools {
		if p.CIDR.Contains(prefix.Addr()) && p.CIDR.Bits() <= prefix.Bits() {
			return p
		}
	}
	return pool{}
}

func (s *state) classOf(r *kernelRoute) class {
	family, kind := "ipv6 ", "gateway"
	if r.prefix.Addr().Is4() {
		family = "ipv4 "
	}
	encap := s.poolOf(r.prefix).Encap
	switch {
	case r.toPod():
		return class(family + "pod")
	case r.throughVXLAN(), r.device == model.TunnelIPIP.Device():
		return class(r.device)
	case encap == "":
		return class(family + "external")
	case r.Type == unix.RTN_BLACKHOLE:
		kind = "blackhole"
	}
	return class(family + encap + " " + kind)
}

// formOf returns the form that Calico gives to r: the recorded one, or else the default of Calico's version.
func (s *state) formOf(r *kernelRoute, calico takeover.Calico) form {
	if f, ok := s.Forms[s.classOf(r)]; ok {
		return f
	}
	device, other := protoBoot, protoFelix
	if s.DeviceProtocol != 0 && s.DeviceProtocol != protoBoot {
		device, other = s.DeviceProtocol, s.DeviceProtocol
	}
	// Calico 3.32 sets a metric on the routes to pods and on the routes that BIRD learns.
	f, hasMetric := form{Protocol: protoBIRD}, r.Type != unix.RTN_BLACKHOLE
	switch {
	case r.toPod():
		f.Protocol, f.Source = device, toAddr(r.Src)
	case r.throughVXLAN():
		f.Protocol, hasMetric = device, false
	case s.poolOf(r.prefix).Encap == encapVXLAN:
		f.Protocol, hasMetric = other, false
	}
	if hasMetric && calico.AtLeast(32) || r.prefix.Addr().Is6() {
		f.Metric = defaultMetric
	}
	return f
}

// record notes the most frequent form of each class of Calico's routes. If resumed is set, an earlier call has seen
// more routes, and its results stay.
func (s *state) record(routes []*kernelRoute, resumed bool) {
	type sample struct {
		class
		form
	}
	counts, best := map[sample]int{}, map[class]form{}
	for _, r := range routes {
		c, f := s.classOf(r), form{int(r.Protocol), r.Priority, toAddr(r.Src)}
		if counts[sample{c, f}]++; counts[sample{c, f}] > counts[sample{c, best[c]}] {
			best[c] = f
		}
	}
	for c, f := range best {
		if _, known := s.Forms[c]; !known || !resumed {
			s.Forms[c] = f
		}
	}
}
