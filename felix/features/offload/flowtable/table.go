package flowtable

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
)

var table = owned.Flowtable.Table

const (
	flowtableName = "established"
	setOthers     = "interfaces"
	setMultipath  = "multipath"
	setIndexes    = "multipath-indexes"
	setPods4      = "pods4"
	setPods6      = "pods6"
)

var errUnsupported = errors.New("the kernel has no flowtable (modules nf_flow_table_inet and nft_flow_offload)")

// Supported reports whether the kernel has flowtables. It changes nothing.
func Supported() bool { return nft.FlowAdd.Check(table.Family) == nil }

// script is a transaction on the table, in the language of nft(8).
type script struct{ strings.Builder }

func (s *script) line(command, format string, args ...any) {
	fmt.Fprintf(s, "%s inet %s %s\n", command, table.Name, fmt.Sprintf(format, args...))
}

// createTable creates the table without members. It returns errUnsupported if the kernel lacks a part of it.
func createTable(ctx context.Context, to *owned.Reconciler, r rules) error {
	var s script
	s.line("add table", `{ comment "established connections of pods (nftablesFlowTableOffload)" ; }`)
	s.line("add flowtable", "%s { hook ingress priority 0 ; counter ; }", flowtableName)
	s.line("add set", "%s { type ifname ; }", setOthers)
	s.line("add set", "%s { type ifname ; }", setMultipath)
	s.line("add set", "%s { type iface_index ; }", setIndexes)
	s.line("add set", "%s { type ifname . ipv4_addr ; }", setPods4)
	s.line("add set", "%s { type ifname . ipv6_addr ; }", setPods6)
	r.write(&s)
	err := to.Run(ctx, s.String())
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EPROTONOSUPPORT) {
		return fmt.Errorf("%w: %w", errUnsupported, err)
	}
	return err
}

// devicesPerMessage stays below the kernel's limit, NFT_NETDEVICE_MAX.
const devicesPerMessage = 128

// update adds the missing members and deletes the other set elements. The kernel removes deleted devices itself.
func update(ctx context.Context, to *owned.Reconciler, have, want devices) error {
	var s script
	var added []string
	for _, name := range slices.Sorted(maps.Keys(want.Devices)) {
		if !have.Devices[name] {
			added = append(added, `"`+name+`"`)
		}
	}
	for some := range slices.Chunk(added, devicesPerMessage) {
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
func (s *script) elements(command string, m, except devices) {
	for name := range m.Others {
		if !except.Others[name] {
			s.line(command, `%s { "%s" }`, setOthers, name)
		}
	}
	for name := range m.multipath {
		if !except.multipath[name] {
			s.line(command, `%s { "%s" }`, setMultipath, name)
		}
	}
	for index := range m.indexes {
		if !except.indexes[index] {
			s.line(command, "%s { %d }", setIndexes, index)
		}
	}
	for a := range m.Pods {
		set := setPods4
		if a.Addr.Is6() {
			set = setPods6
		}
		if !except.Pods[a] {
			s.line(command, `%s { "%s" . %s }`, set, a.Link, a.Addr)
		}
	}
}

// linkVanished reports whether an update failed because a link was deleted after it had been listed.
func linkVanished(err error) bool {
	return !errors.Is(err, errUnsupported) && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENODEV))
}

// contents is the table in the kernel.
type contents struct {
	devices
	// layout serializes everything except the members, for comparison only. It is empty if the table does not exist.
	layout string
}

func read() (contents, error) {
	c := contents{devices: newDevices(members.NewSet())}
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
			c.Devices[name] = true
		}
		c.layout = layout.String()
		return errors.Join(chainsErr, rulesErr, flowtablesErr, c.readSets(conn))
	})
	if err != nil {
		return c, fmt.Errorf("read %s: %w", table, err)
	}
	return c, nil
}

func (m devices) readSets(conn *nft.Conn) error {
	for _, set := range []string{setOthers, setMultipath, setIndexes, setPods4, setPods6} {
		elements, err := conn.Elements(table, set)
		if err != nil && !errors.Is(err, unix.ENOENT) { // a missing set has changed the rules too
			return err
		}
		for _, e := range elements {
			if set == setIndexes && len(e.Key) == 4 {
				m.indexes[int(binary.NativeEndian.Uint32(e.Key))] = true
				continue
			}
			padded := e.Key[:min(len(e.Key), unix.IFNAMSIZ)]
			name := string(bytes.TrimRight(padded, "\x00"))
			if addr, ok := netip.AddrFromSlice(e.Key[len(padded):]); ok {
				m.Pods[members.PodAddress{Link: name, Addr: addr}] = true
			} else if set == setMultipath {
				m.multipath[name] = true
			} else {
				m.Others[name] = true
			}
		}
	}
	return nil
}
