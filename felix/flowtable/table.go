package flowtable

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/model"
)

var table = owned.Flowtable.Table

const (
	flowtableName = "established"
	setOthers     = "interfaces"
	setPods4      = "pods4"
	setPods6      = "pods6"
)

var errUnsupported = errors.New("the kernel has no flowtable (modules nf_flow_table_inet and nft_flow_offload)")

// script is a transaction on the table, in the language of nft(8).
type script struct{ strings.Builder }

func (s *script) line(command, format string, args ...any) {
	fmt.Fprintf(s, "%s inet %s %s\n", command, table.Name, fmt.Sprintf(format, args...))
}

// createTable creates the table without members. It returns errUnsupported if the kernel lacks a part of it.
//
// Priority 1000 follows the policy of either backend, the host's firewall and IPVS. Only a packet that all of them
// accept starts an offload. IPVS has replaced the source of its replies by then, so its connections stay out.
//
// Only a pod's packet starts an offload. The kernel looks up the route of the other direction with the packet's input
// interface as a constraint, and assumes that the address is on-link if no route matches. With asymmetric routes, a
// packet from an uplink would therefore create a flow that loses the pod's packets.
//
// The fast path has no source check. It is safe because the key of a flow includes the input interface, and because the
// sets admit only a pod's own addresses on its interface.
//
// Conntrack sets "assured" on UDP after 2 s, so short exchanges cost no flow. VXLAN packets stay out because the
// encapsulation guard must see each of them. DNS connections stay out because policy by name must see each answer.
// Their original port counts, because a Service may translate it.
func createTable(ctx context.Context, to *owned.Reconciler, forbidden uint32, cfg settings) error {
	var s script
	s.line("add table", `{ comment "established connections of pods (nftablesFlowTableOffload)" ; }`)
	s.line("add flowtable", "%s { hook ingress priority 0 ; counter ; }", flowtableName)
	s.line("add set", "%s { type ifname ; }", setOthers)
	s.line("add set", "%s { type ifname . ipv4_addr ; }", setPods4)
	s.line("add set", "%s { type ifname . ipv6_addr ; }", setPods6)
	s.line("add chain", "forward { type filter hook forward priority 1000 ; }")
	s.line("add chain", "from-pod")
	s.line("add chain", "add-flow")
	s.line("add rule", "forward ct status & assured == 0 return")
	s.line("add rule", "forward iifname . ip saddr @%s goto from-pod", setPods4)
	s.line("add rule", "forward iifname . ip6 saddr @%s goto from-pod", setPods6)
	s.line("add rule", "from-pod oifname @%s goto add-flow", setOthers)
	s.line("add rule", "from-pod oifname . ip daddr @%s goto add-flow", setPods4)
	s.line("add rule", "from-pod oifname . ip6 daddr @%s goto add-flow", setPods6)
	s.line("add rule", "add-flow meta l4proto %d th dport %d return", unix.IPPROTO_UDP, cmp.Or(cfg.vxlanPort, model.DefaultVXLANPort))
	for _, port := range cfg.dnsPorts {
		s.line("add rule", "add-flow meta l4proto %d ct original proto-dst %d return", unix.IPPROTO_TCP, port)
		s.line("add rule", "add-flow meta l4proto %d ct original proto-dst %d return", unix.IPPROTO_UDP, port)
	}
	s.line("add rule", "add-flow meta l4proto { %d, %d } ct mark & %#x == 0 flow add @%s", unix.IPPROTO_TCP, unix.IPPROTO_UDP, forbidden, flowtableName)
	err := to.Run(ctx, s.String())
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EPROTONOSUPPORT) {
		return fmt.Errorf("%w: %w", errUnsupported, err)
	}
	return err
}

// devicesPerMessage stays below the kernel's limit, NFT_NETDEVICE_MAX.
const devicesPerMessage = 128

// update adds the missing members and deletes the other set elements. The kernel removes deleted devices itself.
func update(ctx context.Context, to *owned.Reconciler, have, want members) error {
	var s script
	var devices []string
	for _, name := range slices.Sorted(maps.Keys(want.devices)) {
		if !have.devices[name] {
			devices = append(devices, `"`+name+`"`)
		}
	}
	for some := range slices.Chunk(devices, devicesPerMessage) {
		s.line("add flowtable", "%s { hook ingress priority 0 ; devices = { %s } ; counter ; }", flowtableName, strings.Join(some, ", "))
	}
	s.elements("delete element", have, want)
	s.elements("add element", want, have)
	if s.Len() == 0 {
		return nil
	}
	return to.Run(ctx, s.String())
}

// elements appends a command for each set element that is in m and not in except.
func (s *script) elements(command string, m, except members) {
	for name := range m.others {
		if !except.others[name] {
			s.line(command, `%s { "%s" }`, setOthers, name)
		}
	}
	for a := range m.pods {
		set := setPods4
		if a.addr.Is6() {
			set = setPods6
		}
		if !except.pods[a] {
			s.line(command, `%s { "%s" . %s }`, set, a.link, a.addr)
		}
	}
}

// linkVanished reports whether an update failed because a link was deleted after it had been listed.
func linkVanished(err error) bool {
	return !errors.Is(err, errUnsupported) && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENODEV))
}

// contents is the table in the kernel.
type contents struct {
	members
	// layout serializes everything except the members, for comparison only. It is empty if the table does not exist.
	layout string
}

func read() (contents, error) {
	c := contents{members: newMembers()}
	err := nft.With(func(conn *nft.Conn) error {
		found, err := conn.Query(table.Family, unix.NFT_MSG_GETTABLE, 0, map[uint16]string{unix.NFTA_TABLE_NAME: table.Name})
		if errors.Is(err, unix.ENOENT) || nft.Unsupported(err) {
			return nil
		} else if err != nil || len(found) == 0 {
			return err
		}
		var layout strings.Builder
		fmt.Fprintln(&layout, "flags", found[0].U32(unix.NFTA_TABLE_FLAGS))
		chains, chainsErr := conn.Chains(table.Family)
		fmt.Fprintln(&layout, slices.DeleteFunc(chains, func(c nft.Chain) bool { return c.Table != table }))
		rulesErr := conn.Rules(table, "", func(r nft.Rule) { fmt.Fprintln(&layout, r) })
		flowtables, flowtablesErr := conn.Flowtables(table)
		fmt.Fprintln(&layout, slices.Sorted(maps.Keys(flowtables)))
		for _, name := range flowtables[flowtableName] {
			c.devices[name] = true
		}
		c.layout = layout.String()
		return errors.Join(chainsErr, rulesErr, flowtablesErr, c.readSets(conn))
	})
	if err != nil {
		return c, fmt.Errorf("read %s: %w", table, err)
	}
	return c, nil
}

func (m members) readSets(conn *nft.Conn) error {
	for _, set := range []string{setOthers, setPods4, setPods6} {
		elements, err := conn.Elements(table, set)
		if err != nil && !errors.Is(err, unix.ENOENT) { // a missing set has changed the rules too
			return err
		}
		for _, e := range elements {
			padded := e.Key[:min(len(e.Key), unix.IFNAMSIZ)]
			name := string(bytes.TrimRight(padded, "\x00"))
			if addr, ok := netip.AddrFromSlice(e.Key[len(padded):]); ok {
				m.pods[podAddress{name, addr}] = true
			} else {
				m.others[name] = true
			}
		}
	}
	return nil
}
